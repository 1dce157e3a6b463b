// A service with routes, and xDS clients on the agent's gRPC port that accept, ignore or reject what they get.
import { connect } from "node:http2";
import { buildPage } from "../../scripts/page.ts";
import { byKind, KINDS, usesOf } from "../../src/features/mesh/xds/offer.ts";
import { type EnvoyJson, type ResourceKind, TYPE_URLS } from "../../src/features/mesh/xds/resources/source.ts";
import { bareCall, frame } from "../runtimes/node/grpc/client.ts";
import { temporaryDir } from "../support/eventually.ts";
import { requestBytes, responseJson } from "../support/xds-messages.ts";
import { freePorts } from "../support/ports.ts";
import { ROOT_TOKEN, send } from "./scene.ts";
import { HOSTILE } from "./service-scene.ts";

/** A gRPC client of one service. It asks for whatever its resources name. */
export class XdsVisitor {
  /** What it does with a new list of routes. */
  answer: "accept" | "ignore" | "reject" = "accept";
  readonly close: () => void;
  readonly #last = byKind(() => ({ version_info: "", response_nonce: "", resource_names: [] as string[] }));
  readonly #write: (request: object) => void;

  constructor(port: number, id: string, service: string) {
    const session = connect(`http://127.0.0.1:${port}`).on("error", () => {});
    const call = bareCall(session, { "x-consul-token": ROOT_TOKEN });
    this.close = () => session.destroy();
    this.#write = (request) => void call.stream.write(frame(requestBytes(request)));
    let taken = 0;
    call.stream.on("data", () => {
      for (const message of call.messages().slice(taken)) {
        taken++;
        this.#take(message);
      }
    });
    this.#last.listener.resource_names = [service];
    this.#send("listener", { node: { id, user_agent_name: "gRPC Go" } });
  }

  #send(kind: ResourceKind, more: object = {}): void {
    this.#write({ type_url: TYPE_URLS[kind], ...this.#last[kind], ...more });
  }

  #take(message: Buffer): void {
    const { type_url, nonce, version_info, resources } = responseJson(message);
    const kind = KINDS.find((each) => TYPE_URLS[each] === type_url)!;
    const answer = kind === "route" ? this.answer : "accept";
    if (answer === "ignore") return;
    this.#last[kind].response_nonce = nonce;
    if (answer === "reject") return this.#send(kind, { error_detail: { message: `unknown matcher ${HOSTILE}` } });
    this.#last[kind].version_info = version_info;
    this.#send(kind);
    const uses = resources.flatMap((body) => usesOf({ kind, name: `${body.name}`, body: body as EnvoyJson }));
    const next = ({ listener: "route", route: "cluster", cluster: "endpoints" } as const)[kind as "route"];
    if (next === undefined) return;
    const names = [...new Set(uses.filter((used) => used.kind === next).map(({ name }) => name))].sort();
    if (names.join() === this.#last[next].resource_names.join()) return;
    this.#last[next].resource_names = names;
    this.#send(next);
  }
}

export const splitOf = (canary: number): object => ({
  Kind: "service-splitter",
  Name: "api",
  Splits: [
    { Weight: 100 - canary, ServiceSubset: "v1" },
    { Weight: canary, ServiceSubset: "v2" },
  ],
});

const ENTRIES = [
  { Kind: "proxy-defaults", Name: "global", Config: { protocol: "http" } },
  {
    Kind: "service-resolver",
    Name: "api",
    Subsets: { v1: { Filter: "Service.Meta.version == v1" }, v2: { Filter: "Service.Meta.version == v2" } },
    Failover: { v2: { Targets: [{ ServiceSubset: "v1" }] } },
  },
  splitOf(10),
  {
    Kind: "service-router",
    Name: "api",
    Routes: [
      {
        Match: { HTTP: { Header: [{ Name: "x-canary", Exact: HOSTILE }] } },
        Destination: { ServiceSubset: "v2", RequestTimeout: "2s" },
      },
      {
        Match: { HTTP: { PathPrefix: "/reports", Methods: ["GET", "POST"] } },
        Destination: { Service: "reports", PrefixRewrite: "/", NumRetries: 3, RetryOn: ["unavailable"] },
      },
    ],
  },
];

export interface RoutesScene {
  readonly base: string;
  put(path: string, body?: string | object): Promise<string>;
  /** Registers an instance such as "api-v1-2". */
  register(id: string, status?: string): Promise<string>;
  /** Connects a client of api. */
  client(id: string): XdsVisitor;
  stop(): Promise<void>;
}

export async function startRoutesScene(): Promise<RoutesScene> {
  await buildPage();
  // This import loads the built page.
  const { startAgent } = await import("../../runtimes/node/index.ts");
  const [http, grpc] = (await freePorts(2)) as [number, number];
  const dir = temporaryDir();
  const acl = { enabled: true, default_policy: "deny", tokens: { initial_management: ROOT_TOKEN, agent: ROOT_TOKEN } };
  const config = { node_name: "server-1", ports: { http, grpc }, acl, ui_config: { enabled: true }, log_level: "err" };
  const agent = await startAgent({ dataDir: dir.path, config: { ...config, connect: { enabled: true } } });
  const base = `http://127.0.0.1:${http}`;
  const put = (path: string, body?: string | object) => send({ base }, "PUT", path, body);
  const register = (ID: string, Status = "passing") => {
    const [Service, version, number] = ID.split("-");
    const Check = { CheckID: ID, Name: "HTTP", ServiceID: ID, Status };
    const instance = { ID, Service, Port: 8000 + Number(`${version?.at(-1)}${number}`), Meta: { version } };
    return put("catalog/register", { Node: "app-20", Address: "127.0.0.1", Service: instance, Check });
  };
  for (const id of ["api-v1-1", "api-v1-2", "api-v2-1", "plain-v1-1"]) await register(id);
  for (const each of ENTRIES) await put("config", each);
  const clients: XdsVisitor[] = [];
  return {
    base,
    put,
    register,
    client: (id) => clients[clients.push(new XdsVisitor(grpc, id, "api")) - 1]!,
    async stop() {
      for (const { close } of clients) close();
      await agent.close();
      dir.remove();
    },
  };
}
