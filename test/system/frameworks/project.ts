// Makes a project with the packed package and a framework, which is installed only for that test.
import assert from "node:assert/strict";
import { execFile, spawnSync } from "node:child_process";
import { test } from "node:test";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { temporaryDir } from "../../support/eventually.ts";
import { packBuiltPackage, succeed } from "../package/built-package.ts";
import { writeFiles } from "./manual.ts";

/** @param packages each with its version */
export async function installProject(project: string, type: string, packages: readonly string[]): Promise<void> {
  writeFiles(project, { "package.json": JSON.stringify({ private: true, type }) });
  const flags = ["--no-audit", "--no-fund", "--ignore-scripts", "--prefer-offline"];
  await succeed(["npm", "install", ...flags, await packBuiltPackage(project), ...packages], project);
}

/** Declares a test that runs a program of this folder on a new project. */
export function frameworkTest(title: string, child: string, packages: readonly string[]): void {
  const { status } = spawnSync("unshare", ["--net", "--pid", "--fork", "--mount-proc", "--map-root-user", "true"]);
  test(title, { skip: status !== 0 && "this machine has no network namespaces" }, async (t) => {
    const { path, remove } = temporaryDir();
    t.after(remove);
    await installProject(path, "module", packages);
    // Each of its waits has a limit.
    const { stdout } = await promisify(execFile)(process.execPath, [
      fileURLToPath(new URL(child, import.meta.url)),
      path,
    ]);
    assert.match(stdout, /the app works\n$/);
    for (const line of stdout.trim().split("\n")) t.diagnostic(line);
  });
}
