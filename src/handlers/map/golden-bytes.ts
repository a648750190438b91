/** The bytes of `golden-rows.ts`, in Base64. `npm run golden` writes this file. */
export const handlerBytes: Readonly<Record<string, string>> = {
  cursor: `
    kwGvbC8yMWYvay9oYW5kbGVyxGKSAZgBAoKldW50aWwFpHNpemUGA4ilZXJyb3KhZaZyZWFzb26ndmVyc2lvbqVzaW5jZQGiYXQC
    qGZhaWx1cmVzA6hhdHRlbXB0cwSnYmFja29mZsCpcmVzdW1lZEF0BcAEBw==`,
  unprocessed: `
    kwGudy9oYW5kbGVyL25hbWXEBpIBkwECAw==`,
};
