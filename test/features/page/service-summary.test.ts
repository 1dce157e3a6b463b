import assert from "node:assert/strict";
import { test } from "node:test";
import { Summaries } from "../../../src/features/page/endpoints/service-summary.ts";
import type { InstanceHealth } from "../../../src/state/reads/results.ts";
import { finish } from "../../../src/util/interruptible-work.ts";

const instance = (node: string, tags: readonly string[]): InstanceHealth =>
  ({
    Node: { Node: node, Datacenter: "dc1" },
    Service: { Service: "web", Kind: "", Tags: tags, Meta: { "external-source": "nomad" }, Connect: {}, Proxy: {} },
    Checks: [],
  }) as unknown as InstanceHealth;

/** An array that counts how many items are scanned. */
class Counted extends Array<string> {
  looked = 0;
  override includes(item: string): boolean {
    this.looked += this.length;
    return super.includes(item);
  }
}

test("summarizing a service on many nodes does not rescan the earlier nodes and tags", () => {
  const nodes = Array.from({ length: 100 }, (_none, at) => `n${at + 100}`);
  const summaries = new Summaries();
  const Nodes = new Counted();
  const Tags = new Counted();
  Object.assign(summaries.of("web"), { Nodes, Tags });
  for (const node of [...nodes, ...nodes]) summaries.add(instance(node, ["all", node]));
  const [web] = finish(summaries.list());
  assert.deepEqual([web?.Nodes, web?.Tags, web?.ExternalSources], [nodes, ["all", ...nodes], ["nomad"]]);
  assert.deepEqual([Nodes.looked, Tags.looked], [0, 0]);
});
