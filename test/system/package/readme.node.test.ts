// Types the manual's console examples into one shell, against real agents. The output must match the page, apart from
// ports, IDs and indexes.
// Runner: 0.25 cores
import assert from "node:assert/strict";
import { spawn, spawnSync } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { delimiter, join } from "node:path";
import { test } from "node:test";
import { childEnvironment, eventually, startAgentProcess, toolCommand } from "../../support/process.ts";
import { freePorts } from "../../support/ports.ts";
import { checkTour, plain, root, section, tour, type } from "./console-examples.ts";

/** Replaces the page's ports with the test's. */
const withOther = (text: string, ports: ReadonlyMap<string, number>): string =>
  text.replaceAll(/\b8\d{3}\b/g, (port) => String(ports.get(port) ?? port));

const missing = ["bash", "curl", "dig"].filter(
  (program) => spawnSync("sh", ["-c", `command -v ${program}`]).status !== 0,
);

test(
  "manual: the tour and the quick start print the documented output",
  { skip: missing.length > 0 && `not on this machine: ${missing.join(", ")}` },
  async () => {
    const agent = await startAgentProcess(toolCommand("node"), { node: "vm" });
    try {
      await checkTour(agent);
    } finally {
      await agent.stop();
    }
  },
);

test(
  "manual: the steps for a datacenter on Cloudflare work from a clone",
  { skip: missing.length > 0 && `not on this machine: ${missing.join(", ")}`, timeout: 180_000 },
  async () => {
    const page = section("docs/operating/cloudflare.md", "Run it locally");
    const programs = (/^```sh\n([\s\S]*?)^```$/m.exec(page)?.[1] ?? "").trim().split("\n");
    assert.equal(programs.length, 1);
    assert.match(programs[0] as string, /^npm ci && npm run dev:worker /);
    const lines = tour(page);
    assert.equal(lines.length, 5);
    const written = [...new Set(page.match(/\b8\d{3}\b/g))];
    const free = await freePorts(written.length);
    const ports = new Map(written.map((port, at) => [port, free[at] as number]));
    const portOf = (port: string): number => ports.get(port) as number;
    const dir = mkdtempSync(join(tmpdir(), "proconsul-readme-"));
    const environment = childEnvironment({
      WRANGLER_SEND_METRICS: "false",
      WRANGLER_HIDE_BANNER: "true",
      CI: "1",
      CLOUDFLARE_CF_FETCH_ENABLED: "false",
      PATH: join(root, "node_modules/.bin") + delimiter + process.env.PATH,
    });
    // Run the commands as written, but skip `npm ci`, and give the datacenter its own port and empty state.
    const typed = programs.map((program, at) =>
      at > 0
        ? program
        : `${program.replace(/^npm ci && /, "").replace(/ *#.*/, "")} -- --port 8787 --persist-to ${dir} --inspector-port 0`,
    );
    let log = "";
    const shells = typed.map((program) => {
      const shell = spawn("bash", ["-u", "-c", withOther(program, ports)], {
        cwd: root,
        env: environment,
        detached: true,
        stdio: ["ignore", "pipe", "pipe"],
      });
      for (const stream of [shell.stdout, shell.stderr])
        stream.on("data", (chunk: Buffer) => (log = (log + chunk.toString()).slice(-20_000)));
      return { shell, ended: new Promise((resolve) => shell.once("close", resolve)) };
    });
    const end = (): void => {
      for (const { shell } of shells) if (shell.exitCode === null) process.kill(-(shell.pid as number), "SIGKILL");
    };
    process.on("exit", end);
    try {
      const answers = (port: number, path: string, fits: (status: number, text: string) => boolean): Promise<boolean> =>
        fetch(`http://127.0.0.1:${port}${path}`).then(
          async (response) => fits(response.status, await response.text()),
          () => false,
        );
      const leads = (status: number, text: string): boolean => status === 200 && text !== '""';
      await eventually("the datacenter answers", () => answers(portOf("8787"), "/v1/status/leader", leads));
      const printed = await type(
        lines.map(({ command }) => withOther(command, ports)),
        `http://127.0.0.1:${portOf("8787")}`,
      );
      for (const [at, { command, output }] of lines.entries())
        assert.equal(plain(printed[at] ?? ""), plain(output), command);
    } catch (error) {
      console.error(log);
      throw error;
    } finally {
      process.off("exit", end);
      end();
      await Promise.all(shells.map(({ ended }) => ended));
      rmSync(dir, { recursive: true, force: true });
    }
  },
);

/** What differs from one run to the next: ids, who leads, how far the log is, and the order of the rows. */
const anyRun = (text: string): string =>
  plain(text)
    .replaceAll(/[0-9a-f]{8}-[0-9a-f-]{27}/g, "id")
    .replaceAll(/(?:leader|follower) true 3 \d+ (?:-|\d+ commits?)$/gm, "state true 3 n trail")
    .split("\n")
    .sort()
    .join("\n");

test(
  "manual: the steps for a datacenter on three runtimes work",
  { skip: missing.length > 0 && `not on this machine: ${missing.join(", ")}`, timeout: 120_000 },
  async () => {
    const page = section("docs/operating/cluster.md", "Try it on one machine");
    const commands = /^```sh\n([\s\S]*?)^```$/m.exec(page)?.[1] ?? "";
    const written = [...new Set(page.match(/\b8\d{3}\b/g))];
    const free = await freePorts(written.length);
    const ports = new Map(written.map((port, at) => [port, free[at] as number]));
    const dir = mkdtempSync(join(tmpdir(), "proconsul-readme-"));
    const environment = childEnvironment({ PATH: join(root, "node_modules/.bin") + delimiter + process.env.PATH });
    // Use one process group, so that all of them can be stopped together.
    const shell = spawn("bash", ["-u"], {
      cwd: root,
      env: environment,
      detached: true,
      stdio: ["pipe", "pipe", "pipe"],
    });
    let log = "";
    for (const stream of [shell.stdout, shell.stderr])
      stream.on("data", (chunk: Buffer) => (log = (log + chunk.toString()).slice(-20_000)));
    const ended = new Promise((resolve) => shell.once("close", resolve));
    const end = (): void => void process.kill(-(shell.pid as number), "SIGKILL");
    process.on("exit", end);
    try {
      shell.stdin.end(`${withOther(commands, ports).replaceAll("./data/", `${dir}/`)}\nwait\n`);
      const http = `http://127.0.0.1:${ports.get("8500")}`;
      const body = async (path: string): Promise<unknown> =>
        fetch(`${http}${path}`).then(
          (response) => (response.ok ? response.json() : null),
          () => null,
        );
      await eventually("all have found each other, and the catalog has them", async () => {
        const [members, nodes, raft] = await Promise.all(
          ["/v1/agent/members", "/v1/catalog/nodes", "/v1/operator/raft/configuration"].map(body),
        );
        const rows = (raft as { Servers: unknown[] } | null)?.Servers;
        return [members, nodes].every((list) => (list as unknown[] | null)?.length === 4) && rows?.length === 3;
      });
      const lines = tour(page);
      const printed = await type(
        lines.map(({ command }) => withOther(command, ports)),
        http,
      );
      for (const [at, { command, output }] of lines.entries())
        assert.equal(anyRun(printed[at] ?? ""), anyRun(withOther(output, ports)), command);
    } catch (error) {
      console.error(log);
      throw error;
    } finally {
      process.off("exit", end);
      end();
      await ended;
      rmSync(dir, { recursive: true, force: true });
    }
  },
);
