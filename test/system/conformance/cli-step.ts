// Runs a scenario's command line and returns its exit code, stdout and stderr in the recordings' format. A failing
// command must have the right exit code and print a message, but the wording is not compared.
import { spawn } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { WAIT_MS_MAX } from "../../support/eventually.ts";
import { childEnvironment } from "../../support/process.ts";
import { fill } from "./http-step.ts";
import type { Normaliser } from "./normalise.ts";
import { type Step, wordsOf } from "./scenario.ts";
import type { Target } from "./target.ts";

const COMMAND_MS = WAIT_MS_MAX;

/** @param command the command that runs the tool. */
export async function cliStep(
  step: Step & { cli: string },
  command: readonly string[],
  agent: Target,
  vars: ReadonlyMap<string, unknown>,
  normaliser: Normaliser,
): Promise<unknown> {
  for (const [name, text] of Object.entries(step.files ?? {})) writeFileSync(join(agent.dir, name), fill(text, vars));
  const words = wordsOf(fill(step.cli, vars));
  const { code, out, err } = await (agent.cli?.(words, step) ?? run([...command, ...words], step, agent));
  if (step.codeOnly) return { code };
  if (code !== 0) return { code, said: out === "" && err === "" ? "nothing" : "a message" };
  const lines = (text: string): string[] => linesOf(commandText(text, agent, normaliser), step.unordered === true);
  return { code, out: lines(out), err: step.anyErr ? "any" : lines(err) };
}

/** How a command ended. */
export interface Ended {
  /** null when it had to be killed. */
  code: number | null;
  out: string;
  err: string;
}

function run(words: readonly string[], step: Step, agent: Target): Promise<Ended> {
  const env = childEnvironment({ CONSUL_HTTP_ADDR: agent.base.slice("http://".length), ...step.env });
  const child = spawn(words[0] as string, words.slice(1), { cwd: agent.dir, env, stdio: ["pipe", "pipe", "pipe"] });
  const ended: Ended = { code: null, out: "", err: "" };
  child.stdout.on("data", (chunk: Buffer) => (ended.out += chunk.toString()));
  child.stderr.on("data", (chunk: Buffer) => (ended.err += chunk.toString()));
  // A command that does not read its input closes it.
  child.stdin.on("error", () => {});
  child.stdin.end(step.stdin ?? "");
  const timer = setTimeout(() => child.kill("SIGKILL"), step.limit ?? COMMAND_MS);
  return new Promise((resolve, reject) => {
    child.once("error", reject).once("close", (code) => {
      clearTimeout(timer);
      resolve({ ...ended, code });
    });
  });
}

/** Normalises the parts of a command's output that vary between runs, in addition to ids, times and ports. */
function commandText(text: string, agent: Target, normaliser: Normaliser): string {
  // These come first, because a random hash or fraction can hold what looks like a port, an id or a duration.
  const plain = text
    .replaceAll(/^(\s*"?Hash"?: +)"?[\w+/=]{20,}"?/gm, "$1<hash>")
    .replaceAll(/\b(?!0001)\d{4}-\d\d-\d\d \d\d:\d\d:\d\d(?:\.\d+)? [+-]\d{4} [A-Z]+/g, "<time>");
  return normaliser
    .text(plain)
    .replaceAll(agent.dir, "<dir>")
    .replaceAll(agent.base, "<base>")
    .replaceAll(/\b[\da-f]{8}\b/g, "<id>")
    .replaceAll(/index=\d+/g, "index=<int>")
    .replaceAll(/^(\w*Index +)\d+$/gm, "$1<int>")
    .replaceAll(/[\d.]+ ?(?:ms|µs)\b/g, "<ms>")
    .replaceAll(/^(\s*(?:"(?:Create|Modify)Index"|(?:Create|Modify) Index): +)\d+/gm, "$1<int>");
}

/** Splits text into lines, and reduces each gap between columns to two spaces. */
function linesOf(text: string, unordered: boolean): string[] {
  const lines = text
    .replaceAll("\r", "")
    .split("\n")
    .map((line) => line.replaceAll(/[ \t]{2,}/g, "  ").trimEnd());
  while (lines.at(-1) === "") lines.pop();
  return unordered ? lines.sort() : lines;
}
