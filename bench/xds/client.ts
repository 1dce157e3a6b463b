// One xDS client on a connection of its own. It asks for what its resources name, and acknowledges them cheaply.
import { connect } from "node:http2";
import { fromBinary, fromJson, type JsonValue, toBinary, toJson } from "@bufbuild/protobuf";
import { byKind, KINDS, usesOf } from "../../src/features/mesh/xds/offer.ts";
import { type EnvoyJson, type ResourceKind, TYPE_URLS } from "../../src/features/mesh/xds/resources/source.ts";
import { loadWire } from "../../src/features/mesh/xds/wire/messages.ts";
import { GrpcFrames } from "../../runtimes/node/grpc/frames.ts";
import { ADS, frame } from "../../test/runtimes/node/grpc/client.ts";

const { registry } = await loadWire();
const REQUEST = registry.getMessage("envoy.service.discovery.v3.DiscoveryRequest")!;
const RESPONSE = registry.getMessage("envoy.service.discovery.v3.DiscoveryResponse")!;

/** A text field of under 128 bytes. */
const field = (number: number, text: string): Buffer =>
  Buffer.concat([Buffer.of((number << 3) | 2, text.length), Buffer.from(text)]);

/** The last value of each field. All fields of a response have a length. */
function fieldsOf(message: Uint8Array): Buffer[] {
  const fields: Buffer[] = [];
  for (let at = 0; at < message.length;) {
    const number = message[at++]! >> 3;
    let length = 0;
    for (let shift = 0, byte = 128; byte > 127; shift += 7) length |= ((byte = message[at++]!) & 127) << shift;
    fields[number] = Buffer.from(message.buffer, message.byteOffset + at, length);
    at += length;
  }
  return fields;
}

/** A gRPC client of the service `api`, or with a proxy ID a sidecar. */
export class BenchClient {
  /** How many responses of each kind it has had. */
  readonly counts: Record<ResourceKind, number> = byKind(() => 0);
  onResponse: (kind: ResourceKind) => void = () => {};
  readonly close: () => void;
  readonly #write: (message: Uint8Array) => void;
  readonly #state = byKind(() => ({ names: new Set<string>(), version: "", nonce: "" }));
  readonly #isSidecar: boolean;

  constructor(port: number, token: string, proxy: string | null) {
    const session = connect(`http://127.0.0.1:${port}`).on("error", () => {});
    const headers = { ":method": "POST", ":path": ADS, "content-type": "application/grpc", "x-consul-token": token };
    const stream = session.request(headers).on("error", () => {});
    const frames = new GrpcFrames();
    stream.on("data", (chunk: Buffer) => frames.push(chunk, (message) => this.#take(message)));
    stream.on("trailers", (trailers) => console.error("a stream ended:", trailers["grpc-message"]));
    this.close = () => session.destroy();
    this.#write = (message) => stream.write(frame(message));
    this.#isSidecar = proxy !== null;
    const node: JsonValue = { id: proxy ?? "bench", metadata: { "proconsul.sidecar": this.#isSidecar } };
    this.#write(toBinary(REQUEST, fromJson(REQUEST, { node })));
    if (this.#isSidecar) this.#ask("cluster");
    else this.#state.listener.names.add("api");
    this.#ask("listener");
  }

  #ask(kind: ResourceKind): void {
    const { names, version, nonce } = this.#state[kind];
    const asked = [...names].map((name) => field(3, name));
    this.#write(Buffer.concat([field(1, version), ...asked, field(4, TYPE_URLS[kind]), field(5, nonce)]));
  }

  #take(message: Uint8Array): void {
    const fields = fieldsOf(message);
    const type = String(fields[4]);
    const kind = KINDS.find((each) => TYPE_URLS[each] === type)!;
    Object.assign(this.#state[kind], { version: String(fields[1]), nonce: String(fields[5]) });
    this.#ask(kind);
    if (kind === "listener" || kind === "route" || kind === "cluster") this.#follow(kind, message);
    this.counts[kind]++;
    this.onResponse(kind);
  }

  #follow(kind: ResourceKind, message: Uint8Array): void {
    const response = toJson(RESPONSE, fromBinary(RESPONSE, message), { registry, useProtoFieldName: true });
    const { resources = [] } = response as { resources?: EnvoyJson[] };
    const changed = new Set<ResourceKind>();
    for (const used of resources.flatMap((body) => usesOf({ kind, name: String(body["name"]), body }))) {
      const { names } = this.#state[used.kind];
      if (!(used.kind === "cluster" && this.#isSidecar) && names.size < names.add(used.name).size)
        changed.add(used.kind);
    }
    for (const each of changed) this.#ask(each);
  }
}
