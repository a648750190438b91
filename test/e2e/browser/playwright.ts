/** For scripts outside of `test/`, where Node does not find the packages of the tests. */
export { type Browser, chromium, type Locator, type Page } from "playwright-core";
