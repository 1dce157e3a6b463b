// Takes an app through development, hot reloads, builds and production, with its framework's own commands. It runs in
// namespaces that have only loopback, so the ports are free, and every process ends with this one.
import assert from "node:assert/strict";
import { execFileSync, spawn } from "node:child_process";
import { mkdirSync, readFileSync } from "node:fs";
import { isolate } from "../../../scripts/fuzz-api/isolation.ts";
import { type Client, createClient } from "../../../src/client/index.ts";
import { eventually, eventuallyWorks, pace, WAIT_MS_MAX, within } from "../../support/eventually.ts";
import { type Files, sectionOf, writeFiles } from "./manual.ts";

/** An app that shows the banner at "/" and, prerendered, at "/built". It answers "/flags" with `FLAGS`. */
export interface App {
  files: Files;
  /** The path of the module that makes the client. */
  client: string;
  /** Node's arguments for each step. */
  develop: string;
  build: string;
  start: string;
}

/** An expression that follows twenty keys, and says which edit of the client's module did so. */
export const FLAGS = `await Promise.all(Array.from({ length: 20 }, (_, at) => consul.kv.follow("flags/" + at, text).ready()))
  .then((all) => "edit " + edit + " has " + all.filter(({ value, stale }) => value === "on" && !stale).length)`;

/** A watch that holds the process lets go after a minute. A process that ends sooner did not wait for that. */
const EXIT_MS = 45_000;
/** Half of what an agent allows one machine. */
const CONNECTIONS_MAX = 100;
const SETTLED_CONNECTIONS_MAX = 4;
const AGENT_PORT = 8511;
const CLI = "node_modules/proconsul/dist/cli.js";

isolate();
/** The folder in which the framework and the package are installed. */
export const project = process.argv[2]!;
// The path of a socket in the project would be too long, and this folder ends with the namespace.
mkdirSync("/run/tmp");
/** The variables of each program. */
export const env: Record<string, string | undefined> = {
  PATH: process.env.PATH,
  HOME: "/run/tmp",
  TMPDIR: "/run/tmp",
  HOST: "127.0.0.1",
  PORT: "3000",
  CONSUL_HTTP_ADDR: `127.0.0.1:${AGENT_PORT}`,
  NO_COLOR: "1",
  NEXT_TELEMETRY_DISABLED: "1",
  NUXT_TELEMETRY_DISABLED: "1",
};

let output = "";
process.on("exit", (code) => code === 0 || console.error(output.slice(-8_000)));

/** Starts Node in the project. */
export function run(words: string) {
  const child = spawn(process.execPath, words.split(" "), { cwd: project, env, stdio: ["pipe", "pipe", "pipe"] });
  const running = { child, printedMs: 0, hasEnded: () => (child.exitCode ?? child.signalCode) !== null };
  for (const stream of [child.stdout, child.stderr])
    stream.on("data", (text) => {
      output += text;
      running.printedMs = performance.now();
    });
  return running;
}

/** How many connections to the agent are established. */
function connections(): number {
  const established = new RegExp(`^ *\\d+: \\w+:${AGENT_PORT.toString(16)} \\S+ 01 `, "gim");
  return readFileSync("/proc/net/tcp", "utf8").match(established)?.length ?? 0;
}

async function put(key: string, body: string): Promise<string> {
  const init = { method: "PUT", body, headers: { connection: "close" } };
  const response = await fetch(`http://${env.CONSUL_HTTP_ADDR}/v1/kv/${key}`, init);
  assert.equal(response.status, 200, await response.text());
  return body;
}

let banners = 0;
/** Gives the banner a value that it never had, and returns it. */
export const changeBanner = (): Promise<string> => put("flags/banner", `banner-${(banners += 1)}-end`);

export async function page(path: string): Promise<string> {
  return (await fetch(`http://127.0.0.1:3000${path}`, { signal: AbortSignal.timeout(WAIT_MS_MAX) })).text();
}

export async function shows(path: string, wanted: string): Promise<void> {
  let last = "";
  await eventuallyWorks(
    () => `${path} shows "${wanted}", and not ${last.slice(0, 1_000)}`,
    async () => (last = await page(path)).includes(wanted),
  );
}

/** Runs a server during `use`, and checks that SIGTERM ends it. */
export async function serve(words: string, use: () => Promise<void>): Promise<void> {
  const server = run(words);
  for (let count = 0; count < 2; count += 1) await shows("/", await changeBanner());
  await use();
  const startMs = performance.now();
  server.child.kill("SIGTERM");
  await within(EXIT_MS, `${words} ends`, () => server.hasEnded() && connections() === 0);
  console.log(`${words} ended ${Math.round(performance.now() - startMs)} ms after SIGTERM`);
}

/** Builds with a new banner, and returns that. */
export async function build(app: App): Promise<string> {
  const banner = await changeBanner();
  const builder = run(app.build);
  await eventually("the build ends", builder.hasEnded);
  assert.equal(builder.child.exitCode, 0);
  assert.ok(performance.now() - builder.printedMs < EXIT_MS, "the finished build waited for a watch");
  assert.doesNotMatch(output, /took more than \d+ seconds/);
  return banner;
}

const editClient = ({ client, files }: App, edit: number): void =>
  writeFiles(project, { [client]: `${files[client]}export const edit = ${edit};\n` });

async function reloadTenTimes(app: App): Promise<void> {
  await shows("/flags", "edit 0 has 20");
  const counts = [connections()];
  assert.ok(counts[0] > 0, "the watch is counted");
  for (let edit = 1; edit <= 10; edit += 1) {
    // File watchers drop a change that follows another too closely.
    await pace(300);
    editClient(app, edit);
    await shows("/flags", `edit ${edit} has 20`);
    await shows("/", await changeBanner());
    counts.push(connections());
  }
  assert.ok(Math.max(...counts) <= CONNECTIONS_MAX, `connections: ${counts}`);
  await eventually(
    () => `the connections fall from ${counts} to few, and not to ${connections()}`,
    () => connections() <= SETTLED_CONNECTIONS_MAX,
  );
  console.log(`connections during ten reloads: ${counts.join(" ")}, and later ${connections()}`);
  await shows("/", await changeBanner());
}

/** @param check has further checks for the server of each build, and gets the banner of that build */
export async function tryApp(app: App, check?: (banner: string) => Promise<void>): Promise<void> {
  writeFiles(project, app.files);
  editClient(app, 0);
  run(`${CLI} agent -dev -log-level=warn -http-port=${AGENT_PORT}`);
  await eventuallyWorks("the agent is ready", changeBanner);
  for (let at = 0; at < 20; at += 1) await put(`flags/${at}`, "on");

  await serve(app.develop, () => reloadTenTimes(app));
  // The second build finds the caches of the first.
  for (let count = 0; count < 2; count += 1) {
    const banner = await build(app);
    await serve(app.start, async () => {
      assert.match(await page("/built"), new RegExp(banner));
      assert.equal(await page("/flags"), "edit 10 has 20");
      await check?.(banner);
    });
  }
}

/** Starts an agent with ACLs, and gives later programs the token of docs/app-storage.md. Returns a root client. */
export async function startAgentWithToken(): Promise<Client> {
  const acl = { enabled: true, default_policy: "deny", tokens: { initial_management: "root" } };
  writeFiles(project, { "agent.json": JSON.stringify({ acl }) });
  run(`${CLI} agent -dev -log-level=warn -http-port=${AGENT_PORT} -config-file=agent.json`);
  const root = createClient({ address: env.CONSUL_HTTP_ADDR, token: "root" });
  await eventuallyWorks("the agent is ready", () => root.kv.delete("nothing"));
  const [, words] = /^proconsul (acl token create-app .*)/m.exec(sectionOf("A token", "app-storage"))!;
  const command = [CLI, ...words.split(" "), "-format=json", "-token=root"];
  env.CONSUL_HTTP_TOKEN = JSON.parse(
    execFileSync(process.execPath, command, { cwd: project, env, encoding: "utf8" }),
  ).SecretID;
  return root;
}

export function finish(): never {
  console.log("the app works");
  process.exit(0);
}
