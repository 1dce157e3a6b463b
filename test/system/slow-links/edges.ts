// What the rows of large pools, gateways and Workers share.
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { bundle, type WorkerCode } from "../../runtimes/cloudflare/local-worker.ts";
import { eventuallyWorks } from "../../support/eventually.ts";
import { testAuthority } from "../../support/test-authority.ts";
import type { ServerProcess } from "../clusters/group.ts";
import { CUT, type Link } from "./links.ts";
import { assertCarried } from "./overhead.ts";
import { ask, beside, fill, get, listFilled, put } from "./requests.ts";
import type { Scene } from "./scene.ts";
import type { WorkerSettings } from "./worker-child.ts";

/** Every transfer must finish on this link. */
export const THIN: Link = { kbits: 256, roundTripMs: 600 };
export const SECRET = "the-secret-of-the-worker-0123";

/** Runs `work`, and checks what it makes one agent send to another. */
export async function carries(
  scene: Scene,
  [from, to]: readonly [readonly { host: string }[], { host: string }],
  payloadBytes: number,
  work: () => Promise<unknown>,
  overheadMax?: number,
): Promise<void> {
  const meter = await scene.links.meter(from, to);
  await work();
  assertCarried(await meter(), payloadBytes, overheadMax);
}

/** Cuts the link in the middle of `work`, which must then fail with these words. */
export async function stalls(
  scene: Scene,
  from: ServerProcess,
  to: ServerProcess,
  work: () => Promise<unknown>,
  words: string,
): Promise<void> {
  const meter = await scene.links.meter([from], to);
  const outcome = work().then(() => "it has succeeded", String);
  await eventuallyWorks("the transfer has begun", async () => (await meter()) > 40_000);
  await scene.links.between([from], [to], CUT);
  const cutMs = performance.now();
  const said = await outcome;
  console.log(`${((performance.now() - cutMs) / 1000).toFixed(1)} s after the cut: ${said}`);
  assert.ok(said.includes(words), said);
}

/** How an agent reaches a datacenter across the link. */
export interface Route {
  readonly caller: ServerProcess;
  readonly holder: ServerProcess;
  /** "dc=NAME", or "" inside a datacenter. */
  readonly query: string;
  /** What an error calls the other side. */
  readonly name: string;
  readonly listOverheadMax?: number;
  readonly putOverheadMax?: number;
}

async function smallCall({ caller, holder, query }: Route): Promise<() => Promise<unknown>> {
  await eventuallyWorks("the far side can write", () => put(holder, "small", "x"));
  const call = (): Promise<unknown> => get(caller, `kv/small?${query}`);
  await eventuallyWorks("a small call works", call);
  return call;
}

/** A value of the largest size crosses the link. */
export async function largePut(scene: Scene, route: Route): Promise<void> {
  const { caller, holder, query, putOverheadMax } = route;
  const value = randomBytes(500_000);
  await smallCall(route);
  await carries(scene, [[caller], holder], value.length, () => put(caller, `large?${query}`, value), putOverheadMax);
  assert.ok(value.equals(await (await ask(holder, "GET", "kv/large?raw")).bytes()), "the value differs");
}

/** A list crosses the link beside small calls. Then the link breaks under another. */
export async function largeList(scene: Scene, route: Route): Promise<void> {
  const { caller, holder, query, name, listOverheadMax } = route;
  const bytes = 700_000;
  const small = await smallCall(route);
  const count = await fill(holder, bytes);
  const list = (): Promise<void> => listFilled(caller, count, `&${query}`);
  await carries(scene, [[holder], caller], bytes, () => beside([small], list), listOverheadMax);
  await stalls(scene, holder, caller, list, name);
}

/** Makes the agents that start from now on trust a Worker at `host`. Returns a function that starts it there. */
export async function prepareWorker(
  scene: Scene,
): Promise<{ host: string; address: string; start(bindings: Record<string, string>): Promise<ServerProcess> }> {
  const place = scene.takePlace();
  const host = place.address;
  const authority = await testAuthority(scene.dir);
  const { cert, key } = await authority.issue("worker.example", { ipAddresses: [host] });
  process.env.NODE_EXTRA_CA_CERTS = process.env.DENO_CERT = authority.file;
  // It names a JSON file with the modules of another build.
  const other = process.env.PROCONSUL_TEST_WORKER;
  const code = other === undefined ? await bundle() : (JSON.parse(readFileSync(other, "utf8")) as WorkerCode);
  return {
    host,
    address: `https://${host}`,
    async start(bindings) {
      const file = join(scene.dir, "worker.json");
      const dir = join(scene.dir, "objects");
      const settings = { host, cert, key, code, dir, bindings: { PROCONSUL_TOKEN: SECRET, ...bindings } };
      writeFileSync(file, JSON.stringify(settings satisfies WorkerSettings));
      const worker = scene.program("worker", place, join(import.meta.dirname, "worker-child.ts"), [file]);
      await eventuallyWorks("the Worker answers", async () => (await worker.send("GET", "/")).status > 0);
      return worker;
    },
  };
}
