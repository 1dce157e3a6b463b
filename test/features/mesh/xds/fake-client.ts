// An xDS client on the seam below the gRPC listener. It asks for whatever its resources name, and accepts them.
import { fromBinary, fromJson, toBinary, toJson } from "@bufbuild/protobuf";
import type { Agent } from "../../../../src/agent/agent.ts";
import type { GrpcHandler } from "../../../../src/features/mesh/xds/grpc-call.ts";
import { type ByKind, byKind, KINDS, usesOf } from "../../../../src/features/mesh/xds/offer.ts";
import { type ResourceKind, TYPE_URLS } from "../../../../src/features/mesh/xds/resources/source.ts";
import { openStream } from "../../../../src/features/mesh/xds/server.ts";
import { loadWire } from "../../../../src/features/mesh/xds/wire/messages.ts";

const { registry } = await loadWire();
const REQUEST = registry.getMessage("envoy.service.discovery.v3.DiscoveryRequest")!;
const RESPONSE = registry.getMessage("envoy.service.discovery.v3.DiscoveryResponse")!;

// oxlint-disable-next-line typescript/no-explicit-any -- tests read arbitrary fields
type Json = any;

export const encodeRequest = (request: Json): Uint8Array => toBinary(REQUEST, fromJson(REQUEST, request, { registry }));

export interface FakeOptions {
  /** The listeners of a gRPC client. */
  services?: string[];
  /** The proxy ID of a sidecar. */
  proxy?: string;
  token?: string;
  metadata?: Record<string, string>;
  /** What it has from an earlier stream. */
  version?: string;
}

export class FakeClient {
  readonly has: ByKind<Map<string, Json>> = byKind(() => new Map<string, Json>());
  /** The kind of each response. */
  readonly received: ResourceKind[] = [];
  /** The status and message with which the stream ended, or "". */
  ended = "";
  /** It rejects responses of this kind. */
  rejects: ResourceKind | null = null;
  isFull = false;
  readonly handler: GrpcHandler;
  readonly #last = byKind(() => ({ version_info: "", response_nonce: "", resource_names: [] as string[] }));
  readonly #isSidecar: boolean;

  constructor(agent: Agent, { services = [], proxy, token, metadata = {}, version = "" }: FakeOptions) {
    this.#isSidecar = proxy !== undefined;
    this.handler = openStream(agent, {
      token: token ?? null,
      address: "192.0.2.1",
      send: (message) => {
        queueMicrotask(() => this.#take(message));
        return !this.isFull;
      },
      end: (status, message) => {
        this.ended = `${status}: ${message}`;
        queueMicrotask(() => this.handler?.closed());
      },
    });
    const node = {
      id: proxy ?? "app",
      user_agent_name: this.#isSidecar ? "envoy" : "gRPC Go",
      metadata: { ...metadata, "proconsul.sidecar": this.#isSidecar },
    };
    Object.assign(this.#last.listener, { version_info: version, resource_names: services });
    if (this.#isSidecar) this.#send("cluster", { node });
    this.#send("listener", { node });
  }

  /** The ports of all endpoints. */
  get ports(): number[] {
    return [...JSON.stringify([...this.has.endpoints.values()]).matchAll(/"port_value":(\d+)/g)].map(([, n]) => +n!);
  }

  ask(kind: ResourceKind, names: string[]): void {
    this.#last[kind].resource_names = names;
    this.#send(kind);
  }

  #send(kind: ResourceKind, more: object = {}): void {
    this.handler.receive(encodeRequest({ type_url: TYPE_URLS[kind], ...this.#last[kind], ...more }));
  }

  #take(message: Uint8Array): void {
    const response: Json = toJson(RESPONSE, fromBinary(RESPONSE, message), { registry, useProtoFieldName: true });
    const kind = KINDS.find((each) => TYPE_URLS[each] === response.type_url)!;
    this.received.push(kind);
    this.#last[kind].response_nonce = response.nonce;
    if (kind === this.rejects) return this.#send(kind, { error_detail: { message: "not to my taste" } });
    this.#last[kind].version_info = response.version_info;
    if (kind === "cluster" || kind === "listener") this.has[kind].clear();
    for (const body of response.resources ?? []) this.has[kind].set(body.name ?? body.cluster_name, body);
    this.#send(kind);
    for (const next of KINDS) {
      if (next === "listener" || (next === "cluster" && this.#isSidecar)) continue;
      const uses = KINDS.flatMap((of) => [...this.has[of]].flatMap(([name, body]) => usesOf({ kind: of, name, body })));
      const names = [...new Set(uses.filter((used) => used.kind === next).map(({ name }) => name))].sort();
      for (const name of this.has[next].keys()) if (!names.includes(name)) this.has[next].delete(name);
      if (names.join() !== this.#last[next].resource_names.join()) this.ask(next, names);
    }
  }
}
