// Runs a scene of this folder in network, mount and process namespaces of its own, which end with it.
import assert from "node:assert/strict";
import { execFile, execFileSync, spawnSync } from "node:child_process";
import { mkdirSync, symlinkSync } from "node:fs";
import { basename, join } from "node:path";
import { promisify } from "node:util";
import { compileCache, toolFile } from "../../support/built.ts";
import { temporaryDir } from "../../support/eventually.ts";
import { type AgentProcess, runtimeCommand, type RuntimeName, toolCommand } from "../../support/process.ts";

const UNSHARE = [
  ...(process.getuid?.() === 0 ? [] : ["--map-root-user"]),
  "--net",
  "--pid",
  "--kill-child",
  "--mount-proc",
];
const SCENE_MS = 300_000;

/** Deno with the manual's permissions. */
export const CONFINED_DENO = "deno with few permissions";

export const skipWithoutNamespaces = (): string | false =>
  spawnSync("unshare", [...UNSHARE, "true"]).status !== 0 && "it needs namespaces";

/** Rejects with the scene's output if it fails. */
export async function runScene(scene: string, runtime: string): Promise<void> {
  const dir = temporaryDir();
  mkdirSync(compileCache(), { recursive: true });
  symlinkSync(compileCache(), join(dir.path, basename(compileCache())));
  const words = ["sh", "-ec", 'ip link set lo up; exec "$@"', "-", process.execPath, join(import.meta.dirname, scene)];
  const env = { ...process.env, TMPDIR: dir.path, DENO_NO_UPDATE_CHECK: "1", SCENE_RUNTIME: runtime };
  await promisify(execFile)("unshare", [...UNSHARE, ...words], {
    env,
    timeout: SCENE_MS,
    killSignal: "SIGKILL",
  }).finally(dir.remove);
}

/** The scene's command for agents. A scene calls this first, because it must not change the real network. */
export function sceneCommand(): string[] {
  const runtime = process.env["SCENE_RUNTIME"];
  assert.ok(runtime !== undefined && process.pid === 1, "start this file with runScene");
  if (runtime !== CONFINED_DENO) return toolCommand(runtime as RuntimeName);
  const files = [`--allow-read=.,${join(import.meta.dirname, "../../..")}`, "--allow-write=."];
  return [
    runtimeCommand("deno")[0]!,
    "run",
    "--no-prompt",
    "--allow-net",
    "--allow-env",
    "--allow-sys",
    ...files,
    toolFile(),
  ];
}

export const shell = (line: string): string => execFileSync("sh", ["-ec", line], { encoding: "utf8" });

export async function put({ base }: AgentProcess, path: string, body: unknown): Promise<void> {
  const reply = await fetch(`${base}/v1/${path}`, { method: "PUT", body: JSON.stringify(body) });
  assert.equal(reply.status, 200, await reply.text());
}
