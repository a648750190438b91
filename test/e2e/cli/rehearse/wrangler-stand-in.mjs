// This stands in for wrangler. It hands its command to the test's `Cloudflare`, and prints the answer.
const { argv, env } = process;
const body = JSON.stringify({
  args: argv.slice(2),
  cwd: process.cwd(),
  outputFile: env.WRANGLER_OUTPUT_FILE_PATH,
});
const response = await fetch(`${env.CLOUDFLARE_API_BASE_URL}/stand-in`, { method: "POST", body });
(response.ok ? process.stdout : process.stderr).write(await response.text());
if (argv[2] === "deploy") await fetch(`${env.CLOUDFLARE_API_BASE_URL}/deployed`, { method: "POST" });
process.exitCode = response.ok ? 0 : 1;
