import assert from "node:assert/strict";
import { test } from "node:test";
import { fromBinary, fromJson, type JsonValue, toJson } from "@bufbuild/protobuf";
import { type XdsResource, TYPE_URLS } from "../../../../../src/features/mesh/xds/resources/source.ts";
import { loadWire } from "../../../../../src/features/mesh/xds/wire/messages.ts";
import { jsonInSteps } from "../../../../../src/features/mesh/xds/wire/pieces.ts";
import { finish } from "../../../../../src/util/interruptible-work.ts";
import { build } from "../resources/sidecar/world.ts";

const { registry, encodeResource, encodeInSteps } = await loadWire();
const ANY = registry.getMessage("google.protobuf.Any")!;
const times = <T>(count: number, make: (at: number) => T): T[] => Array.from({ length: count }, (_, at) => make(at));

/** Large lists, maps, texts, numbers and free JSON, at several depths. */
function largeResources(): XdsResource[] {
  const wide = Object.fromEntries(times(700, (at) => [`k${at}`, "v"]));
  const JSONFormat = JSON.stringify({ wide, list: [times(700, String), wide, null], long: "x".repeat(200_000) });
  const Permissions = times(300, (at) => ({ Action: at % 3 ? "allow" : "deny", HTTP: { PathExact: `/${at}` } }));
  const Sources = [{ Name: "one", Permissions }, ...times(600, (at) => ({ Name: `s${at}`, Action: "allow" }))];
  const Destination = { RetryOnStatusCodes: times(900, (at) => at) };
  const Routes = [{ Destination }, ...times(300, (at) => ({ Match: { HTTP: { PathExact: `/${at}` } } }))];
  const proxy = {
    AccessLogs: { Enabled: true, JSONFormat },
    Upstreams: [{ DestinationName: "web", LocalBindPort: 1 }],
  };
  return build(proxy, [
    { Kind: "service-defaults", Name: "web", Protocol: "http" },
    { Kind: "service-router", Name: "web", Routes },
    { Kind: "service-intentions", Name: "web", Sources },
  ])!.resources;
}

test("a resource that is encoded in pieces equals one that is encoded whole", () => {
  const cut = new Set<string>();
  for (const resource of largeResources()) {
    const text = JSON.stringify(resource.body);
    assert.equal(finish(jsonInSteps(resource.body)), text);
    const whole = fromJson(ANY, { "@type": TYPE_URLS[resource.kind], ...JSON.parse(text) } as JsonValue, { registry });
    const inPieces = fromBinary(ANY, encodeResource(resource));
    assert.deepEqual(toJson(ANY, inPieces, { registry }), toJson(ANY, whole, { registry }), resource.name);
    if ([...encodeInSteps(resource)].length > 5) cut.add(resource.kind);
  }
  assert.deepEqual([...cut].sort(), ["extension", "listener", "route"]);
});

test("a large resource with an unknown field, or beyond the limit, is an error", () => {
  const list = times(1000, String);
  assert.throws(() => encodeResource({ kind: "route", body: { no_such: list } }), /no_such/);
  assert.throws(() => encodeResource({ kind: "route", body: { virtual_hosts: [{ domains: list, odd: 1 }] } }), /odd/);
  const long = "x".repeat(2 ** 20);
  assert.throws(() => finish(jsonInSteps(times(33, () => long))), /larger than 32 MiB/);
});
