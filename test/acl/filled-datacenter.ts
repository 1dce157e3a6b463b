// A datacenter that denies by default and holds one of everything. Every protected record has "hush" in it.
import assert from "node:assert/strict";
import { decode, encode } from "../../src/codec/value.ts";
import { FORWARD_PATH, type WireReply } from "../../src/rpc/forward/forward-request.ts";
import { decodeReply, encodeRequestHead } from "../../src/rpc/wire/envelope.ts";
import { READ_NOW } from "../../src/rpc/request.ts";
import { concat } from "../../src/util/bytes.ts";
import { decode as decodeDns, queryPacket } from "../dns/ask.ts";
import { startTestAgent, type TestAgent, type TestBody, type TestReply } from "../support/agent.ts";

export const ROOT = "11111111-2222-3333-4444-555555555555";
const ACL_SETTINGS: Record<string, unknown> = {
  primary_datacenter: "dc1",
  acl: { enabled: true, default_policy: "deny", tokens: { initial_management: ROOT, agent: ROOT } },
};
export const NODE = { Node: "hush", Address: "10.0.0.1" } as const;
export const COORDINATE: object = {
  Node: "hush",
  Coord: { Adjustment: 0, Error: 1, Height: 1, Vec: [0, 0, 0, 0, 0, 0, 0, 0] },
};

/** Expands rules such as `key_prefix:a/:read`, separated by spaces. */
export const rulesOf = (short: string): string =>
  short.replaceAll(/(\w+):(\S*):(\w+) ?/g, '$1 "$2" { policy = "$3" }\n');

export class FilledDatacenter {
  readonly agent: TestAgent;
  readonly ids: Record<string, string> = {};
  #count = 0;

  constructor(agent: TestAgent) {
    this.agent = agent;
  }

  /** Runs `body` on a new datacenter. */
  static async use(body: (dc: FilledDatacenter) => Promise<void>): Promise<void> {
    const dc = new FilledDatacenter(await startTestAgent({ settings: ACL_SETTINGS }));
    try {
      await dc.#fill();
      await body(dc);
    } finally {
      await dc.agent.stop();
    }
  }

  /** @param line a method and a path below /v1. */
  ask(token: string, line: string, body?: TestBody): Promise<TestReply> {
    const [method = "", path] = line.split(" ");
    return this.agent.fetch(method, `/v1/${path}`, body, { "X-Consul-Token": token });
  }

  async must(line: string, body?: TestBody): Promise<TestReply> {
    const reply = await this.ask(ROOT, line, body);
    assert.equal(reply.status, 200, `${line}: ${reply.text}`);
    return reply;
  }

  /** Creates a token and returns its secret. */
  async token(rules: string): Promise<string> {
    const Name = `p${this.#count++}`;
    await this.must("PUT acl/policy", { Name, Rules: rulesOf(rules) });
    return (await this.must("PUT acl/token", { Policies: [{ Name }] })).json().SecretID;
  }

  async dns(question: string): Promise<ReturnType<typeof decodeDns>> {
    const [type, name = ""] = question.split(" ");
    return decodeDns((await this.agent.running.dns(queryPacket(type as "A", name), "udp", "127.0.0.1"))!);
  }

  /** Sends bytes as another agent would. */
  async peer(path: string, body: Uint8Array): Promise<Uint8Array> {
    const head = encodeRequestHead({
      datacenter: "dc1",
      from: "22222222-2222-2222-2222-222222222222",
      address: "10.0.0.2:8300",
      to: "",
      path,
    });
    return decodeReply(await this.agent.running.peer(path, concat([head, body]), "10.0.0.2"));
  }

  /** Calls an endpoint as another agent would. */
  async call(request: object, path: string = FORWARD_PATH): Promise<unknown> {
    const id = ["0".repeat(24), this.#count++];
    return (decode(await this.peer(path, encode({ id, options: READ_NOW, ...request }))) as WireReply).value;
  }

  async #fill(): Promise<void> {
    await this.agent.advance(1000);
    for (const Service of [
      { Service: "hush", Tags: ["hush"], Address: "10.0.0.9", Port: 80 },
      { Service: "hush-gw", Kind: "ingress-gateway", Port: 81 },
      {
        Service: "hush-proxy",
        Kind: "connect-proxy",
        Port: 82,
        Proxy: { DestinationServiceName: "hush", Upstreams: [{ DestinationName: "hush-gw", LocalBindPort: 1 }] },
      },
    ])
      await this.must("PUT catalog/register", {
        ...NODE,
        NodeMeta: { rack: "hush" },
        Service,
        Check: { Name: "hush", ServiceID: "hush", Status: "passing" },
      });
    await this.must("PUT agent/service/register", {
      Name: "hush",
      Check: { CheckID: "hush", TTL: "9h", Status: "passing" },
    });
    await this.must("PUT config", { Kind: "service-defaults", Name: "hush" });
    await this.must("PUT config", {
      Kind: "ingress-gateway",
      Name: "hush-gw",
      Listeners: [{ Port: 1, Protocol: "tcp", Services: [{ Name: "hush" }] }],
    });
    for (const path of ["kv/hush", "kv/a/hush", "event/fire/hush"]) await this.must(`PUT ${path}`, "hush");
    await this.must("PUT coordinate/update", COORDINATE);
    for (const [name, line, body] of [
      ["session", "PUT session/create", { Node: "hush", NodeChecks: [] }],
      ["query", "POST query", { Name: "hush", Service: { Service: "hush" } }],
      ["intention", "POST connect/intentions", { SourceName: "hush", DestinationName: "hush", Action: "allow" }],
    ] as const)
      this.ids[name] = (await this.must(line, body)).json().ID;
    await this.agent.advance(10_000);
  }
}
