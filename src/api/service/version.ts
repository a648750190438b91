/** The version of package.json. A test compares them. */
export const version = "1.0.0-rc.1";
