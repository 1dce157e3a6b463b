// The Nitro app of docs/app-storage.md, on Node and in workerd. nitro.slow.ts starts this program.
import assert from "node:assert/strict";
import { once } from "node:events";
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { type Client, createClient, text } from "../../../src/client/index.ts";
import { bundle, FLAGS, startMiniflare } from "../../runtimes/cloudflare/local-worker.ts";
import { eventually, eventuallyWorks } from "../../support/eventually.ts";
import { env, finish, project, run, startAgentWithToken } from "./app.ts";
import { filesUnder, writeFiles } from "./manual.ts";

const APP = "http://127.0.0.1:3000";
const DATE = "2026-04-01";
/** Calls a method of the storage. */
const CALL = `export default defineEventHandler(async (event) => {
  const [method, ...given] = await readBody(event);
  return { value: await useStorage("shared")[method](...given) };
});`;

const send = (method: string, path: string, body?: unknown): Promise<Response> =>
  fetch(APP + path, {
    method,
    body: JSON.stringify(body),
    headers: { "content-type": "application/json", connection: "close" },
  });

async function call(...words: unknown[]): Promise<unknown> {
  const response = await send("POST", "/call", words);
  assert.equal(response.status, 200, JSON.stringify(words));
  return (await response.json()).value;
}

/** Returns the modules of the build. */
async function build(heading: string): Promise<Record<string, string>> {
  writeFiles(project, filesUnder(heading, "app-storage"));
  const { child } = run(`node_modules/.bin/nitro build --compatibilityDate ${DATE}`);
  assert.deepEqual(await once(child, "exit"), [0, null]);
  const dir = join(project, ".output/server");
  const names = readdirSync(dir, { recursive: true, encoding: "utf8" }).filter((name) => /\.m?js$/.test(name));
  const modules = Object.fromEntries(names.map((name) => [name, readFileSync(join(dir, name), "utf8")]));
  assert.ok(!Object.values(modules).join().includes(env.CONSUL_HTTP_TOKEN!), "the build holds no token");
  return modules;
}

async function tryStorage({ kv }: Client): Promise<void> {
  assert.deepEqual(await (await send("GET", "/carts/7")).json(), { cart: null });
  assert.deepEqual(await (await send("PUT", "/carts/7", { apples: 2 })).json(), { cart: { apples: 2 } });
  const stored = (await kv.get("shop/carts/7")).value!;
  assert.equal(text.decode(stored.Value), '{"apples":2}');
  assert.ok(Math.abs(Date.parse(stored.ExpiresAt!) - Date.now() - 3_600_000) < 600_000, stored.ExpiresAt);

  await call("setItem", "a b:é%20", "odd");
  assert.deepEqual(await call("getKeys"), ["a b:é%20", "carts:7"]);
  assert.deepEqual(await call("getItems", ["a b:é%20", "none"]), [
    { key: "a b:é%20", value: "odd" },
    { key: "none", value: null },
  ]);
  assert.equal((await send("POST", "/call", ["setItem", "bad", "1", { ttl: -1 }])).status, 500);
  await call("setItem", "code", "1", { ttl: 1 });
  await eventually("the code expires", async () => !(await call("hasItem", "code")));
  await call("clear");
  assert.deepEqual((await kv.keys("shop/")).value, []);
}

async function onNode(): Promise<void> {
  const root = await startAgentWithToken();
  await build("Nitro and Nuxt");
  const { child } = run(".output/server/index.mjs");
  await eventuallyWorks("the app listens", () => fetch(APP));
  await tryStorage(root);
  child.kill("SIGTERM");
  await once(child, "exit");
}

/** The first is the entry. */
const modulesOf = (entry: string, code: Record<string, string>) =>
  Object.entries({ [entry]: "", ...code }).map(([path, contents]) => ({ type: "ESModule" as const, path, contents }));

async function onWorkers(): Promise<void> {
  const secret = crypto.randomUUID();
  const app = {
    name: "app",
    modules: modulesOf("index.mjs", await build("Nitro on Workers")),
    serviceBindings: { CONSUL: "datacenter" },
    bindings: { CONSUL_HTTP_TOKEN: secret },
  };
  const datacenter = {
    name: "datacenter",
    modules: modulesOf("index.js", await bundle()),
    compatibilityFlags: FLAGS,
    durableObjects: { DATACENTER: { className: "DatacenterObject", useSQLite: true } },
    bindings: { DATACENTERS: "dc1", PROCONSUL_TOKEN: secret },
    unsafeDirectSockets: [{ host: "127.0.0.1", port: 3001 }],
  };
  const workers = [app, datacenter].map((worker) => ({ ...worker, compatibilityDate: DATE }));
  const miniflare = await startMiniflare({ workers, port: 3000 }, undefined);
  await tryStorage(createClient({ address: "127.0.0.1:3001", token: secret }));
  await miniflare.dispose();
}

writeFiles(project, { "routes/call.ts": CALL });
await onNode();
await onWorkers();
finish();
