// A slow link between two datacenters, each with one server. Each row says how release 0.5.0 fails it.
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { eventuallyWorks } from "../../support/eventually.ts";
import { RUNTIMES } from "../../support/process.ts";
import type { ServerProcess } from "../clusters/group.ts";
import type { Link } from "./links.ts";
import {
  ask,
  beside,
  fill,
  get,
  inBatches,
  listFilled,
  put,
  resolve,
  send,
  times,
  TOKEN,
  transfer,
  untilTransferred,
} from "./requests.ts";
import type { Row, Scene, SetupName } from "./scene.ts";

/** Starts dc1, and waits until it can write. */
export async function startFirst(scene: Scene, config = {}, tool?: string): Promise<ServerProcess> {
  const dc1 = await scene.datacenter("dc1", config, tool);
  await eventuallyWorks("dc1 can write", () => put(dc1, "ready", "x"));
  return dc1;
}

/** Starts dc2, which joins over the link. */
export async function startSecond(
  scene: Scene,
  dc1: ServerProcess,
  link: Link,
  config = {},
  tool?: string,
): Promise<ServerProcess> {
  await scene.links.between([dc1], [scene.next], link);
  return scene.datacenter("dc2", { retry_join_wan: [`${dc1.host}:8302`], ...config }, tool);
}

const TOKENS = 200;
const ENTRIES = 200;
const KEY_BYTES = 300_000;

/** Writes policies of 8 KB, tokens, config entries and keys. Returns their size as the API shows them. */
export async function writeRecords(dc1: ServerProcess, policies: number): Promise<number> {
  let bytes = KEY_BYTES;
  const noise = (length: number): string => randomBytes(length).toString("base64url").slice(0, length);
  const create = async (path: string, record: object): Promise<void> => {
    const stored = await send(dc1, path, record);
    bytes += JSON.stringify(stored === true ? record : stored).length;
  };
  const rules = (): string => times(50, () => `key_prefix "${noise(120)}/" { policy = "write" }`).join("\n");
  await inBatches(policies, (at) => create("acl/policy", { Name: `team-${at}`, Rules: rules() }));
  await inBatches(TOKENS, (at) => create("acl/token", { Policies: [{ Name: `team-${at % policies}` }] }));
  await inBatches(ENTRIES, (at) =>
    create("config", { Kind: "service-defaults", Name: `service-${at}`, Meta: { about: noise(500) } }),
  );
  await fill(dc1, KEY_BYTES);
  return bytes;
}

/** In 0.5.0, a ping waits behind the page, so the call is given up and the same page is asked for again. */
const firstCopy = (where: string, policies: number, link: Link, usual: SetupName): Row => ({
  title: `a new datacenter copies ACLs, config entries and keys ${where}`,
  usual,
  async play(scene) {
    const tokens = { agent: TOKEN, replication: TOKEN };
    const acl = { enabled: true, default_policy: "deny", enable_token_replication: true, tokens };
    const dc1 = await startFirst(scene, {
      primary_datacenter: "dc1",
      trusted_network: true,
      acl: { ...acl, tokens: { ...tokens, initial_management: TOKEN } },
    });
    const bytes = await writeRecords(dc1, policies);
    const lists = ["acl/policies?stale", "acl/tokens?stale", "config/service-defaults?stale", "kv/fill/?keys&stale"];
    const counts = async (server: ServerProcess): Promise<string> =>
      String(await Promise.all(lists.map(async (path) => (await get<unknown[]>(server, path)).length)));
    const wanted = await counts(dc1);
    const meter = await scene.links.meter([dc1], scene.next);
    const dc2 = await startSecond(scene, dc1, link, {
      primary_datacenter: "dc1",
      trusted_network: true,
      acl,
      kv_replication: [{ from: "dc1", prefix: "fill/" }],
    });
    const hasAll = async (): Promise<boolean> => {
      // The status needs no token. Before the token has arrived, the lists would cause calls to dc1.
      const status = await (await fetch(`${dc2.base}/v1/acl/replication`)).json();
      return status.ReplicatedTokenIndex > 0 && (await counts(dc2).catch(String)) === wanted;
    };
    await untilTransferred("dc2 has all records", bytes, [meter], hasAll);
  },
});

/** Starts dc2, and returns the small calls that its users make to dc1. Each has worked once. */
export async function withSmallCalls(scene: Scene, dc1: ServerProcess, link: Link, tool?: string) {
  const web = { Node: "web-1", Address: "10.2.0.1", Service: { Service: "web", Port: 80 } };
  await send(dc1, "catalog/register", web);
  const dc2 = await startSecond(scene, dc1, link, {}, tool);
  const query = { Name: "web", Service: { Service: "web", Failover: { Datacenters: ["dc1"] } } };
  await eventuallyWorks("dc2 has the query", () => send(dc2, "query", query, "POST"));
  const calls = [
    () => get(dc2, "kv/ready?dc=dc1"),
    () => put(dc2, "small?dc=dc1", "x"),
    () => resolve(dc2, "web.service.dc1.consul"),
    () => resolve(dc2, "web.query.consul"),
  ];
  for (const call of calls) await eventuallyWorks("dc2 reaches dc1", call);
  return { dc2, calls };
}

/** The same ping fails the list in 0.5.0, and all calls beside it. */
const largeList: Row = {
  title: "a list of megabytes from another datacenter arrives, and small calls and a failover work meanwhile",
  usual: "bun",
  async play(scene) {
    const bytes = 2_500_000;
    const dc1 = await startFirst(scene);
    const count = await fill(dc1, bytes);
    const { dc2, calls } = await withSmallCalls(scene, dc1, { kbits: 2000, roundTripMs: 150 });
    const meter = await scene.links.meter([dc1], dc2);
    await beside(calls, () => transfer("the list arrives", bytes, [meter], () => listFilled(dc2, count, "&dc=dc1")));
  },
};

/** The same in the other direction. On 2 Mbit/s, 0.5.0 fails only some of these writes. */
const largePut: Row = {
  title: "large writes to another datacenter succeed, and small calls and a failover work meanwhile",
  usual: "deno",
  async play(scene) {
    const values = times(2, () => randomBytes(400_000));
    const dc1 = await startFirst(scene);
    const { dc2, calls } = await withSmallCalls(scene, dc1, { kbits: 1000, roundTripMs: 150 });
    const meter = await scene.links.meter([dc2], dc1);
    await beside(calls, async () => {
      await transfer("the values arrive", Buffer.concat(values).length, [meter], async () => {
        for (const [at, value] of values.entries()) await put(dc2, `large/${at}?dc=dc1`, value);
      });
    });
    for (const [at, value] of values.entries())
      assert.ok(value.equals(await (await ask(dc1, "GET", `kv/large/${at}?raw`)).bytes()), `large/${at} differs`);
  },
};

/** In 0.5.0, the handshakes outlast the ping. */
const firstSecuredCall: Row = {
  title: "the first call to a datacenter 600 ms away works",
  setups: RUNTIMES.map((runtime) => ({ runtime, isSecured: true })),
  usual: "all",
  async play(scene) {
    const dc1 = await startFirst(scene);
    // Neither is the other's primary, so only gossip crosses the link before the call.
    const dc2 = await startSecond(scene, dc1, { roundTripMs: 600 });
    await eventuallyWorks("dc2 knows dc1", async () => (await get<string[]>(dc2, "catalog/datacenters")).length === 2);
    await put(dc2, "first?dc=dc1", "x");
    assert.equal(await (await ask(dc1, "GET", "kv/first?raw")).text(), "x");
  },
};

export const FEDERATION_ROWS: readonly Row[] = [
  firstCopy("on 1 Mbit/s", 100, { kbits: 1000, roundTripMs: 150 }, "node, secured"),
  firstCopy("at 300 ms with 1 % loss", 200, { roundTripMs: 300, losesOneIn: 100 }, "bun"),
  largeList,
  largePut,
  firstSecuredCall,
];
