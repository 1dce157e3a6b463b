import assert from "node:assert/strict";
import { test } from "node:test";
import { BinaryReader } from "@bufbuild/protobuf/wire";
import { TYPE_URLS } from "../../../../../src/features/mesh/xds/resources/source.ts";
import { loadWire } from "../../../../../src/features/mesh/xds/wire/messages.ts";
import { NAMES_MAX } from "../../../../../src/features/mesh/xds/wire/requests.ts";
import { OperationalError } from "../../../../../src/types/error.ts";
import { text } from "../../../../../src/util/bytes.ts";
import { requestBytes, responseJson } from "../../../../support/xds-messages.ts";

const { decodeRequest, decodeNode, encodeResource, encodeResponse } = await loadWire();

const REQUEST = {
  version_info: "v1",
  node: {
    id: "web-sidecar-proxy",
    cluster: "wéb",
    metadata: { token: "secret", sidecar: true, off: false, weight: 1.5, list: [1], nested: { a: "b" }, none: null },
    locality: { zone: "a" },
    user_agent_name: "envoy",
    user_agent_build_version: { version: { major_number: 1, minor_number: 140 }, metadata: { a: "b" } },
    extensions: [{ name: "envoy.filters.http.router" }],
  },
  resource_names: ["a", "", "b".repeat(300)],
  type_url: TYPE_URLS.route,
  response_nonce: "7",
  error_detail: { code: 3, message: "no such cluster" },
};

test("a request and its node are read as the protobuf library wrote them", () => {
  const { node, ...request } = decodeRequest(requestBytes(REQUEST));
  assert.deepEqual(request, {
    kind: "route",
    typeUrl: TYPE_URLS.route,
    version: "v1",
    nonce: "7",
    names: REQUEST.resource_names,
    error: "no such cluster",
  });
  assert.deepEqual(decodeNode(node!), {
    id: "web-sidecar-proxy",
    cluster: "wéb",
    metadata: new Map(Object.entries({ token: "secret", sidecar: true, off: false, weight: 1.5 })),
    agentName: "envoy",
    agentVersion: "1.140.0",
  });
  const bare = decodeRequest(requestBytes({ type_url: "other", error_detail: {} }));
  assert.deepEqual([bare.kind, bare.node, bare.error], [null, null, "the client gave no reason"]);
});

test("a malformed or oversized request is refused with its reason", () => {
  const cases: [number[], RegExp][] = [
    [[0x0a, 5, 1], /field 1 is cut short/],
    [[0x0a], /a number is cut short/],
    [[0x08, 1], /field 1 has the wrong type/],
    [[0x0b], /wire type 3/],
    [[0, 0], /impossible number/],
    [Array(11).fill(0x80), /too long/],
  ];
  for (const [bytes, reason] of cases) assert.throws(() => decodeRequest(Uint8Array.from(bytes)), reason);
  const naming = (count: number) => Uint8Array.from({ length: count * 2 }, (_, at) => (at % 2 === 0 ? 0x1a : 0));
  assert.equal(decodeRequest(naming(NAMES_MAX)).names.length, NAMES_MAX);
  assert.throws(() => decodeRequest(naming(NAMES_MAX + 1)), /at most 10000 resources/);
  const metadata = Object.fromEntries(Array.from({ length: 1001 }, (_, at) => [at, true]));
  assert.throws(() => decodeNode(decodeRequest(requestBytes({ node: { metadata } })).node!), /at most 1000 entries/);
});

test("a damaged request is refused, or read as the protobuf library reads it", () => {
  const whole = requestBytes(REQUEST);
  let seed = 35;
  const below = (limit: number) => (seed = (seed * 48271) % 2147483647) % limit;
  const counts = { refused: 0, compared: 0 };
  for (let round = 0; round < 2000; round++) {
    const bytes = whole.slice(0, below(4) === 0 ? below(whole.length) : undefined);
    for (let left = below(3); left >= 0; left--) bytes[below(whole.length)] = below(256);
    let ours;
    try {
      const request = decodeRequest(bytes);
      ours = [request.version, request.nonce, request.typeUrl, request.names];
      if (request.node !== null) decodeNode(request.node);
    } catch (error) {
      assert.ok(error instanceof OperationalError && error.code === "invalid-request", `round ${round}: ${error}`);
      counts.refused++;
      continue;
    }
    const theirs: string[][] = [[], [""], [], [], [""], [""]];
    for (const reader = new BinaryReader(bytes); reader.pos < reader.len;) {
      const [number, type] = reader.tag();
      if ([1, 3, 4, 5].includes(number)) theirs[number]!.push(text(reader.bytes()));
      else reader.skip(type);
    }
    assert.deepEqual(ours, [theirs[1]!.at(-1), theirs[5]!.at(-1), theirs[4]!.at(-1), theirs[3]], `round ${round}`);
    counts.compared++;
  }
  assert.ok(counts.refused > 200 && counts.compared > 200, JSON.stringify(counts));
});

test("a response carries its resources whole, at every size of length prefix", () => {
  const typed_config = {
    "@type": "type.googleapis.com/envoy.extensions.transport_sockets.tls.v3.UpstreamTlsContext",
    sni: "api",
  };
  const bodies = [1, 20, 127, 128, 16_383, 16_384].map((length) => ({
    name: "n".repeat(length),
    type: "EDS",
    connect_timeout: "1.500s",
    per_connection_buffer_limit_bytes: 0,
    metadata: { filter_metadata: { ours: { list: [1, "a"] } } },
    transport_socket: { name: "tls", typed_config },
  }));
  const resources = bodies.map((body) => encodeResource({ kind: "cluster", body: { ...body, lb_policy: undefined } }));
  assert.deepEqual(responseJson(encodeResponse({ kind: "cluster", version: "v", nonce: "1", resources })), {
    version_info: "v",
    type_url: TYPE_URLS.cluster,
    nonce: "1",
    resources: bodies.map((body) => ({ "@type": TYPE_URLS.cluster, ...body })),
  });
});

test("a resource with an unknown field, value or type is not encoded", () => {
  const encode = (body: Record<string, unknown>) => () => encodeResource({ kind: "cluster", body });
  assert.throws(encode({ conect_timeout: "1s" }), /conect_timeout/);
  assert.throws(encode({ type: "EDX" }), /EDX/);
  assert.throws(encode({ transport_socket: { typed_config: { "@type": "type.googleapis.com/a.B" } } }), /a\.B/);
});
