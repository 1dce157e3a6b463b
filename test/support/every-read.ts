// A large store, and a request for every route that reads it. A new route is included by itself.
import assert from "node:assert/strict";
import { type Fixtures, HEADERS, type Sample, samplesOf } from "../../scripts/reference/sample-requests.ts";
import { isServed } from "../../scripts/reference/served-routes.ts";
import { isEndless } from "../../src/http/reply.ts";
import { routes } from "../../scripts/whole-api.ts";
import { text } from "../../src/util/bytes.ts";
import type { TestAgent } from "./agent.ts";

/** A request. The default method is GET. */
export type Asked = Sample & { method?: string };

const WHOLE_KV = [{ target: "/v1/kv/?recurse" }, { target: "/v1/kv/?keys" }];

/** Stores this many keys, nodes, instances and checks. Each of them contains `padding`. */
export async function fill(agent: TestAgent, rows: number, padding = "v"): Promise<void> {
  const Meta = Object.fromEntries(padding.match(/.{1,512}/g)!.map((part, at) => [`m${at}`, part]));
  for (let at = 0; at < rows; at += 25) {
    const operations = Array.from({ length: 25 }, (_, each) => {
      const Node = `node-${at + each}`;
      const ID = `svc-${(at + each) % 300}`;
      return [
        { KV: { Verb: "set", Key: `web/${at + each}`, Value: btoa(padding) } },
        { Node: { Verb: "set", Node: { Node, Address: "10.0.0.1", Meta } } },
        { Service: { Verb: "set", Node, Service: { ID, Service: ID, Meta } } },
        { Check: { Verb: "set", Check: { Node, CheckID: "c", Name: "c", ServiceID: ID, Notes: padding } } },
      ];
    });
    assert.equal((await agent.fetch("PUT", "/v1/txn", operations.flat(), HEADERS)).status, 200);
  }
}

/** Every GET route, also in the past, and the other requests that read many rows. */
export function everyRead(agent: TestAgent, fixtures: Fixtures): Asked[] {
  const reads = routes.filter((row) => isServed(row) && row.method === "GET" && !row.path.startsWith("/debug"));
  assert.ok(reads.length > 90);
  const tree = { KV: { Verb: "get-tree", Key: "web/" } };
  const { lastIndex } = agent.agent.server!.state;
  const past = reads
    .filter(({ params }) => params?.includes("at"))
    .flatMap((row) => [...samplesOf(row, fixtures).slice(0, 1), ...(row.path === "/v1/kv/*" ? WHOLE_KV : [])])
    .map(({ target }) => ({ target: `${target}${target.includes("?") ? "&" : "?"}at=${lastIndex}` }));
  return [
    ...reads.flatMap((row) => samplesOf(row, fixtures)),
    ...WHOLE_KV,
    { method: "PUT", target: "/v1/txn", body: [tree] },
    { method: "PUT", target: "/v1/txn?at=0s", body: [tree] },
    { method: "PUT", target: "/v1/txn", body: [{ KV: { Verb: "set", Key: "written" } }, tree] },
    { target: "/v1/watch/kv/?recurse" },
    { target: "/v1/watch/internal/ui/nodes?flat" },
    { target: "/v1/history?limit=10000" },
    { target: `/v1/history/undo/kv/web/?to=${lastIndex}` },
    { method: "PUT", target: `/v1/history/undo/kv/web/?recurse&to=${lastIndex}&cas=${lastIndex}` },
    ...past,
  ];
}

/**
 * Reads a reply to its end, or a watch to the end of its state, and keeps none of it.
 * @param on `turn` is called before each turn of long work, and `part` while each part of the reply is held.
 */
export async function askInTurns(
  agent: TestAgent,
  { method = "GET", target, body }: Asked,
  headers: Record<string, string>,
  on: { turn(): void; part?(): void },
): Promise<void> {
  const { wake } = agent.platform;
  agent.platform.wake = () => (on.turn(), wake());
  const reply = await agent.running.handle(agent.request(method, target, body, headers));
  on.part?.();
  if (reply.body instanceof ReadableStream) {
    const reader = reply.body.getReader();
    const isWatch = target.startsWith("/v1/watch");
    for (let goesOn = isWatch || !isEndless(reply.body); goesOn; on.part?.()) {
      const { done, value } = await reader.read();
      goesOn = !done && (!isWatch || text(value).includes('"More":true'));
    }
    await reader.cancel();
  }
  agent.platform.wake = wake;
}
