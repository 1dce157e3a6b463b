// The README's three lines for a Worker, typed on a user's machine.
import assert from "node:assert/strict";
import { readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import lock from "../../../package-lock.json" with { type: "json" };
import { freePorts } from "../../support/ports.ts";
import { makeRepository } from "./built-package.ts";
import { section } from "./console-examples.ts";
import type { UserMachine } from "./user-machine.ts";
import { terminal } from "./wrangler.ts";

export const PROJECT = "my-datacenter";
const [WRITE, INSTALL, RUN] = /^npm run agent -- new worker.*\n.*\n.*/m
  .exec(section("README.md", "Quick start"))![0]
  .split("\n")
  .map((line) => line.replace(/ *#.*/, ""));

/** Types the first line in a fresh clone, and then deletes the clone. @returns its commit */
export async function writeProject(machine: UserMachine, agent = "npm run agent --"): Promise<string> {
  const { home, type } = machine;
  await makeRepository(join(home, "origin"));
  await machine.handOver();
  await type("git clone -q -c core.autocrlf=true origin 'the clone'");
  await type(WRITE.replace("npm run agent --", agent), "the clone");
  assert.equal(await type("git status --porcelain --ignored", "the clone"), "!! node_modules/\n");
  assert.doesNotMatch(readdirSync(join(home, "tmp")).join(), /proconsul/);
  const commit = await type("git rev-parse --short=8 HEAD", "the clone");
  for (const name of ["origin", "the clone"]) rmSync(join(home, name), { recursive: true });
  pinVersions(join(home, PROJECT));
  return commit.trim();
}

/** A new release of Wrangler or of a dependency must not change the result. */
export function pinVersions(project: string): void {
  editManifest(project, ({ devDependencies }) => {
    for (const name of ["wrangler", ...Object.keys(lock.packages[""].dependencies)])
      devDependencies[name] = lock.packages[`node_modules/${name}`].version;
  });
}

export function editManifest(dir: string, edit: (manifest) => void): void {
  const manifest = JSON.parse(readFileSync(join(dir, "package.json"), "utf8"));
  edit(manifest);
  writeFileSync(join(dir, "package.json"), JSON.stringify(manifest, null, 2));
}

/** Types the other two lines, and tries the API and the web page. @param program takes the place of `npm` */
export async function installAndRun({ home, type, asUser }: UserMachine, program: string): Promise<void> {
  await type(INSTALL.replace("npm", program), PROJECT);
  const [port] = await freePorts(1);
  const line = `${asUser.map((word) => `'${word}'`).join(" ")} ${RUN} --port ${port}`;
  const worker = await terminal(line, join(home, PROJECT), port);
  try {
    const textOf = async (path: string, init?: RequestInit) => (await worker.fetch(path, init)).text();
    assert.equal(await textOf("/v1/kv/greeting", { method: "PUT", body: "hello" }), "true");
    assert.equal(await textOf("/v1/kv/greeting?raw"), "hello");
    assert.match(await textOf(`/ui/${/src="[^"]*(page-\w+\.js)"/.exec(await textOf("/ui/"))![1]}`), /Preact/);
  } finally {
    await worker.stop();
  }
}
