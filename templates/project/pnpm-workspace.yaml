# pnpm only runs the install scripts that are listed here. For npm, see `allowScripts` in package.json.
allowBuilds:
  esbuild: true
  node: true
  workerd: true
