/** The pages that lead to a first application, in the order in which a reader follows them. */
export const paths = ["docs/start/log.md", "docs/start/handlers.md"].map((name) => ({
  name,
  files: ["docs/start/set-up.md", name, "docs/start/deploy.md"],
}));
