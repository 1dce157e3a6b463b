// Which rejections cost a sidecar its tracing, and for how long. Real Envoys are in test/system/sidecars.
import assert from "node:assert/strict";
import { test } from "node:test";
import { byKind, type Item, type Offer } from "../../../../src/features/mesh/xds/offer.ts";
import { USUAL_TRACING } from "../../../../src/features/mesh/xds/resources/sidecar/listeners.ts";
import type { XdsResource } from "../../../../src/features/mesh/xds/resources/source.ts";
import { TracingFallback } from "../../../../src/features/mesh/xds/tracing-fallback.ts";
import { finish, type Work } from "../../../../src/util/interruptible-work.ts";

let hash = 0;
const itemOf = (name: string, body: object) => ({ name, hash: ++hash, json: JSON.stringify(body) }) as Item;
const listener = (name: string, tracing?: object): Item =>
  itemOf(name, { filter_chains: [{ filters: [{ typed_config: { tracing } }] }] });

function* encode({ name, body }: XdsResource): Work<Item> {
  yield 1;
  return itemOf(name, body);
}

/** The names of the listeners that are offered with tracing. */
function traced(fallback: TracingFallback, listeners: Item[]): string {
  const items = byKind((kind) => new Map(kind === "listener" ? listeners.map((item) => [item.name, item]) : []));
  const offer: Offer = finish(fallback.apply({ items, lacking: [], whole: "known" }, encode));
  return [...offer.items.listener.values()].flatMap(({ name, json }) => (json.includes("tracing") ? name : [])).join();
}

const raw = listener("raw", { provider: 1 });
const usual = listener("usual", USUAL_TRACING);
const tcp = listener("tcp");

test("a port that is in use, or a fault without raw tracing, changes no listener", () => {
  const fallback = new TracingFallback(false);
  assert.equal(fallback.rejected([raw], "Error adding/updating listener(s) raw: cannot bind '0.0.0.0:1'\n"), false);
  assert.equal(fallback.rejected([usual, tcp], "no such log"), false);
  assert.deepEqual([traced(fallback, [raw, usual, tcp]), fallback.problems], ["raw,usual", []]);
});

test("rejected tracing is left out until the listeners change", () => {
  const fallback = new TracingFallback(false);
  assert.equal(fallback.rejected([raw, usual], "tcp: cannot bind '0.0.0.0:1'\nraw: unknown cluster\n"), true);
  assert.deepEqual([traced(fallback, [raw, usual]), traced(fallback, [raw, usual])], ["usual", "usual"]);
  assert.match(fallback.problems[0]!.message, /: raw: unknown cluster$/);
  assert.deepEqual([traced(fallback, [raw, usual, tcp]), fallback.problems], ["raw,usual", []]);
});

test("a late rejection does not cost the tracing that has replaced the wrong one", () => {
  const fallback = new TracingFallback(false);
  fallback.rejected([raw], "unknown cluster");
  assert.deepEqual([traced(fallback, [listener("raw", { provider: 2 })]), fallback.problems], ["raw", []]);
});
