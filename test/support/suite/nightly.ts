/** Whether the tests search at full length, as they do in `npm run nightly`. */
export const isNightly = process.env.NIGHTLY === "1";

/** Chooses how much a search tries: enough for each change, or all that there is time for at night. */
export const searchSize = <T>(sizes: { readonly usual: T; readonly nightly: T }): T =>
  isNightly ? sizes.nightly : sizes.usual;
