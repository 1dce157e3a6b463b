// Reads the manual's console examples, and types them into a shell.
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { readFileSync } from "node:fs";
import { delimiter, join } from "node:path";
import { fileURLToPath } from "node:url";
import { type AgentProcess, childEnvironment } from "../../support/process.ts";

export const root = fileURLToPath(new URL("../../../", import.meta.url));
const read = (path: string): string => readFileSync(join(root, path), "utf8");
const END = "--- end of a command ---";
/** Where commands are typed, and how `proconsul` is started there. */
const CLONE = {
  cwd: root,
  PATH: join(root, "node_modules/.bin") + delimiter + process.env.PATH,
  tool: "npm run -s agent --",
};

interface Line {
  command: string;
  output: string;
}

/** The text under a heading. */
export function section(path: string, heading: string): string {
  const page = read(path);
  const from = page.indexOf(`\n## ${heading}\n`);
  assert.ok(from >= 0, `${path} has a section "${heading}"`);
  return page.slice(from, page.indexOf("\n## ", from + 1));
}

/** The commands of the ```console blocks, in order, and what the page says they print. */
export function tour(page: string): Line[] {
  const lines: Line[] = [];
  for (const [, block] of page.matchAll(/^```console\n([\s\S]*?)^```$/gm)) {
    for (const line of (block as string).split("\n").slice(0, -1)) {
      if (line.startsWith("$ ")) lines.push({ command: line.slice(2), output: "" });
      else (lines.at(-1) as Line).output += `${line}\n`;
    }
  }
  return lines;
}

/** Runs the commands in one shell and returns the output of each. */
export async function type(commands: readonly string[], http: string, place = CLONE): Promise<string[]> {
  const script = commands.map((command) => `${command}\necho; echo '${END}'`).join("\n");
  const environment = childEnvironment({
    CONSUL_HTTP_ADDR: http,
    PATH: place.PATH,
  });
  const shell = spawn("bash", ["-u"], { cwd: place.cwd, env: environment, stdio: ["pipe", "pipe", "inherit"] });
  let output = "";
  shell.stdout.on("data", (chunk: Buffer) => (output += chunk.toString()));
  const ended = new Promise((resolve) => shell.once("close", resolve));
  shell.stdin.end(script);
  await ended;
  return output.split(`${END}\n`).slice(0, -1);
}

function withPorts(text: string, agent: AgentProcess): string {
  return text.replaceAll("8500", String(agent.ports.http)).replaceAll("8600", String(agent.ports.dns));
}

export const plain = (text: string): string =>
  text
    .replaceAll(/Index": \d+/g, 'Index": n')
    .replaceAll(/[ \t]+/g, " ")
    .trim();

/** Checks the tour and the quick start against a fresh development agent named "vm". */
export async function checkTour(agent: AgentProcess, place = CLONE): Promise<void> {
  const lines = [...tour(read("docs/tour.md")), ...tour(section("README.md", "Quick start"))];
  assert.ok(lines.length > 15, "there is a tour");
  const commands = lines.map(({ command }) => withPorts(command, agent).replaceAll(CLONE.tool, place.tool));
  const printed = await type(commands, agent.base, place);
  for (const [at, { command, output }] of lines.entries())
    assert.equal(plain(printed[at] ?? ""), plain(withPorts(output, agent)), command);
}
