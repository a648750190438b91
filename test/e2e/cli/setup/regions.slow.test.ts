import { expect, test } from "vitest";
import { Program } from "../../../support/cli/program.ts";
import { configWith, Project } from "./project.ts";

const init = ({ directory }: Project) => new Program(directory).run("init", directory, "--regions", "oc");

test("`init --regions` sets the regions of each environment, and can be repeated", async () => {
  const project = new Project(configWith({ env: { staging: { vars: { OWN: "1" } } } }));
  expect((await init(project)).stdout).toContain("It is unavailable while oc is down");
  expect(JSON.parse(project.files()["wrangler.jsonc"] ?? "")).toMatchObject({
    vars: { TIMBERLINE_REGIONS: "oc" },
    env: { staging: { vars: { OWN: "1", TIMBERLINE_REGIONS: "oc" } } },
  });
  expect((await init(project)).stdout).toContain("Nothing was changed");
});

test("it leaves the regions of a project whose cluster may exist", async () => {
  const project = new Project(configWith({}));
  project.fix();
  const before = project.files();
  expect(await init(project)).toMatchObject({ code: 1, stderr: expect.stringContaining("members set oc") });
  expect(project.files()).toEqual(before);
});

test("it refuses a region outside the jurisdiction", async () => {
  const project = new Project(configWith({ vars: { TIMBERLINE_JURISDICTION: "eu" } }));
  expect(await init(project)).toMatchObject({ code: 1, stderr: expect.stringContaining("jurisdiction eu") });
});

test("it warns if several nodes would share a region", async () => {
  const { directory } = new Project(configWith({}));
  const { stderr } = await new Program(directory).run("init", directory, "--regions", "oc,oc,oc");
  expect(stderr).toContain("Several nodes are in oc. Nodes in one region may fail together.");
});
