/** The bytes of `golden-rows.ts`, in Base64. `npm run golden` writes this file. */
export const handlerBytes: Readonly<Record<string, string>> = {
  cursor: `
    kwGvbC8yMWYvay9oYW5kbGVyxFOSAZgBAoKldW50aWwFpHNpemUGA4elZXJyb3KhZaVzaW5jZQGiYXQCqGZhaWx1cmVzA6hhdHRl
    bXB0cwSnYmFja29mZsCpcmVzdW1lZEF0BcAEBw==`,
  unprocessed: `
    kwGudy9oYW5kbGVyL25hbWXEBpIBkwECAw==`,
};
