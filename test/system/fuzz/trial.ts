// Sends a series of odd HTTP requests, DNS questions and agent calls to a single server on a virtual clock. The server
// must answer each in the documented format and keep running. A restart must produce the same state.
import { decode, encode } from "../../../src/codec/value.ts";
import { decodeMessage } from "../../../src/dns/message.ts";
import { MemoryBlobs, MemoryLogStore } from "../../../src/host/memory-store.ts";
import type { Reply } from "../../../src/index.ts";
import { decodeReply, encodeRequestHead } from "../../../src/rpc/wire/envelope.ts";
import { CLUSTER_MARK, isRaftPath, NO_LOG } from "../../../src/rpc/wire/raft-cluster.ts";
import type { AnyEndpoint } from "../../../src/rpc/request.ts";
import { concat, text as textOf, utf8 } from "../../../src/util/bytes.ts";
import { isJson } from "../../../src/util/json.ts";
import { Random } from "../../../src/util/random.ts";
import { startTestAgent, type TestAgent } from "../../support/agent.ts";
import { questionPacket } from "./questions.ts";
import { request, type Request } from "./requests.ts";
import { dataLike, pick } from "./values.ts";

/** A failure, and the input after which it appeared. */
export interface Finding {
  readonly what: string;
  readonly input: unknown;
}

/** The time limits for an ordinary request and for a blocking query. */
const ANSWER_MS = 20_000;
const WATCH_MS = 700_000;
/** The clock occasionally advances between inputs. */
const PAUSE_MS = 20_000;
/** Event loop turns allowed for work that takes several turns but no virtual time. */
const TURNS = 3;
/** RFC 1035, section 4.1.1. */
const SERVFAIL = 2;
const CALLER = { datacenter: "dc1", from: "22222222-2222-2222-2222-222222222222", address: "10.0.0.2:8300", to: "" };
/** Log messages about other agents, which are not this agent's fault. */
const OF_OTHERS = /^(?:a call of another agent|Syncing|failed to sync remote state)/;

/** Sends `inputs` random inputs and returns the findings. The same seed gives the same result. */
export async function trial(seed: number, inputs: number): Promise<Finding[]> {
  const made = new Trial(seed);
  await made.start();
  for (let i = 0; i < inputs && made.isUp; i += 1) await made.step();
  await made.restart();
  return made.findings;
}

class Trial {
  readonly findings: Finding[] = [];
  readonly #random: Random;
  readonly #stores = { log: new MemoryLogStore(), blobs: new MemoryBlobs() };
  /** Session and query ids, for use in later requests. */
  readonly #ids: string[] = [];
  /** The latest arguments of each endpoint, used as templates for calls from other agents. */
  readonly #calls = new Map<AnyEndpoint, unknown>();
  #agent!: TestAgent;
  #logged = 0;
  #callNumber = 0;

  constructor(seed: number) {
    this.#random = new Random(seed);
  }

  get isUp(): boolean {
    return this.#agent.stopped === null;
  }

  async start(): Promise<void> {
    this.#agent = await startTestAgent({
      ...this.#stores,
      flags: ["-server", "-bootstrap-expect=1", "-data-dir=/unused"],
      mayStop: true,
    });
    this.#logged = 0;
    await this.#agent.advance(ANSWER_MS);
    this.#listen();
  }

  /** Records the requests that the agent sends to servers. */
  #listen(): void {
    const { route } = this.#agent.agent;
    const command = route.command.bind(route);
    const query = route.query.bind(route);
    route.command = (request) => {
      this.#calls.set(request.endpoint, request.args);
      return command(request);
    };
    route.query = (request) => {
      this.#calls.set(request.endpoint, request.args);
      return query(request);
    };
  }

  async step(): Promise<void> {
    const random = this.#random;
    const kind = random.below(10);
    if (kind < 2) await this.#ask();
    else if (kind < 4 && this.#calls.size > 0) await this.#call();
    else await this.#request();
    if (random.below(50) === 0) await this.#agent.advance(random.below(PAUSE_MS));
  }

  /** Checks that replaying the log gives the same state, and that the agent still accepts writes. */
  async restart(): Promise<void> {
    const isUp = this.isUp;
    if (isUp) await this.#agent.advance(60_000);
    const index = isUp ? await this.#appliedIndex() : 0;
    const hash = await this.#stateHash(index);
    await this.#agent.stop();
    await this.start();
    if (isUp && (hash === null || (await this.#stateHash(index)) !== hash))
      this.findings.push({ what: `another state after the restart, at entry ${index}`, input: null });
    const { text } = await this.#agent.fetch("PUT", "/v1/kv/after", "x");
    if (text !== "true") this.findings.push({ what: `no write after the restart: ${text}`, input: null });
    this.#look("the restart");
    await this.#agent.stop();
  }

  async #request(): Promise<void> {
    const input = request(this.#random, this.#ids);
    const asked = this.#agent.request(input.method, input.target, input.body, input.headers);
    try {
      const isWatch = /[?&]index=/.test(input.target);
      const reply = await this.#within(isWatch ? WATCH_MS : ANSWER_MS, this.#agent.running.handle(asked));
      if (reply === null) this.#find("no answer", input);
      else await this.#judge(input, reply);
    } catch (error) {
      this.#find(`failed: ${stackOf(error)}`, input);
    }
    this.#look(input);
  }

  async #judge(input: Request, reply: Reply): Promise<void> {
    const headers = new Headers();
    // An invalid header would break a connection or crash the agent. Here it throws.
    for (let at = 0; at < reply.headers.length; at += 2)
      headers.append(reply.headers[at] as string, reply.headers[at + 1] as string);
    const bytes = await this.#read(reply.body);
    if (!headers.has("content-encoding")) this.#judgeText(input, headers, textOf(bytes));
  }

  /** Reads only what is available now, because a stream may never end. */
  async #read(body: Reply["body"]): Promise<Uint8Array> {
    if (body === null) return new Uint8Array(0);
    if (typeof body === "string") return utf8(body);
    if (body instanceof Uint8Array) return body;
    const chunks: Uint8Array[] = [];
    const iterator = body[Symbol.asyncIterator]();
    for (;;) {
      const next = await this.#within(0, iterator.next());
      if (next === null) void iterator.return?.();
      if (next === null || next.done === true) return concat(chunks);
      chunks.push(next.value);
    }
  }

  #judgeText(input: Request, headers: Headers, text: string): void {
    if (text.includes("Internal error")) this.#find(text, input);
    if (headers.get("content-type")?.includes("json") === true && text !== "" && !isJson(text))
      this.#find(`this is no JSON: ${text.slice(0, 200)}`, input);
    const id = input.method === "GET" ? undefined : /"ID": ?"([0-9a-f-]{36})"/.exec(text)?.[1];
    if (id !== undefined && !this.#ids.includes(id)) this.#ids.push(id);
  }

  async #ask(): Promise<void> {
    const packet = questionPacket(this.#random);
    const input = { dns: Buffer.from(packet).toString("hex") };
    try {
      const asked = Promise.resolve(this.#agent.running.dns(packet, pick(this.#random, ["udp", "tcp"]), "127.0.0.1"));
      const answer = await this.#within(
        ANSWER_MS,
        asked.then((bytes) => ({ bytes })),
      );
      if (answer === null) this.#find("no answer", input);
      else if (answer.bytes !== null) {
        const message = decodeMessage(answer.bytes);
        if (message === null || message.rcode === SERVFAIL) this.#find("a broken answer, or none", input);
      }
    } catch (error) {
      this.#find(`failed: ${stackOf(error)}`, input);
    }
    this.#look(input);
  }

  /** Calls an endpoint as another agent in this datacenter would, but with mutated fields. */
  async #call(): Promise<void> {
    const [endpoint, right] = pick(this.#random, [...this.#calls]);
    const { kind, name } = endpoint;
    const args = dataLike(this.#random, right);
    const options = { consistency: "default", index: 0, waitMs: 0 };
    const id = ["0".repeat(24), (this.#callNumber += 1)];
    const call = kind === "command" ? { name, args, id, write: null } : { name, args, options };
    const answer = await this.#peer("/rpc/1/forward", encode(call));
    if (answer === null) this.#find("no answer", { call: name, args });
    this.#look({ call: name, args });
  }

  /** Waits up to `ms` of virtual time for a promise, and returns null on timeout. @throws the promise's rejection */
  async #within<T>(ms: number, promised: T | Promise<T>): Promise<T | null> {
    const state: { value?: T; error?: unknown; isDone: boolean } = { isDone: false };
    void Promise.resolve(promised).then(
      (value) => Object.assign(state, { value, isDone: true }),
      (error: unknown) => Object.assign(state, { error, isDone: true }),
    );
    for (let turn = 0; turn < TURNS && !state.isDone; turn += 1) await this.#agent.settle();
    if (!state.isDone) await this.#agent.advance(ms);
    if ("error" in state) throw state.error;
    return state.isDone ? (state.value as T) : null;
  }

  /** Sends bytes as another agent would. */
  async #peer(path: string, body: Uint8Array): Promise<Uint8Array | null> {
    const head = encodeRequestHead({ ...CALLER, path: isRaftPath(path) ? path + CLUSTER_MARK + NO_LOG : path });
    const call = this.#agent.running.peer(path, concat([head, body]), "203.0.113.9");
    return this.#within(ANSWER_MS, call);
  }

  async #appliedIndex(): Promise<number> {
    const { Stats } = (await this.#agent.fetch("GET", "/v1/agent/self")).json();
    return Number(Stats.raft.applied_index);
  }

  async #stateHash(index: number): Promise<string | null> {
    const answer = await this.#peer("/raft/1/state-hash", encode({ index, wanted: null }));
    return answer === null ? null : (decode(decodeReply(answer)) as string | null);
  }

  /** Checks the agent's new log lines for errors. */
  #look(input: unknown): void {
    const { logs } = this.#agent.platform;
    for (const { level, message, fields } of logs.slice(this.#logged)) {
      if ((level === "error" || message.includes("bug")) && !OF_OTHERS.test(message))
        this.#find(`it says: ${message} ${stackOf(fields?.["error"])}`, input);
    }
    this.#logged = logs.length;
    if (!this.isUp) this.#find("it ended", input);
  }

  #find(what: string, input: unknown): void {
    this.findings.push({ what, input });
  }
}

const stackOf = (error: unknown): string => (error instanceof Error ? (error.stack ?? error.message) : String(error));
