// The callers that make the load. `fetch` or `node:http` would take more of the machine than the agents do.
import { randomUUID } from "node:crypto";
import { createSocket } from "node:dgram";
import { type ClientHttp2Session, connect as connectHttp2 } from "node:http2";
import { connect, type Socket } from "node:net";
import type { Program } from "./datacenter.ts";

const TIMEOUT_MS = 30_000;

export interface Caller {
  close(): void;
}

export interface KvCaller extends Caller {
  get(key: string): Promise<unknown>;
  put(key: string, value: Buffer): Promise<void>;
  putMany(pairs: readonly [string, Buffer][]): Promise<unknown>;
}

interface HttpReply {
  readonly head: string;
  readonly body: string;
}

/** One connection. Any status but 200 is an error. */
export class HttpCaller implements KvCaller {
  readonly #socket: Socket;
  #reply = Promise.withResolvers<HttpReply>();
  #text = "";

  /** @param timeoutMs closes the connection after this much silence, or never with 0. */
  constructor({ ports }: Pick<Program, "ports">, localAddress?: string, timeoutMs: number = TIMEOUT_MS) {
    this.#reply.promise.catch(() => {});
    this.#socket = connect({
      host: "127.0.0.1",
      port: ports.http,
      noDelay: true,
      ...(localAddress && { localAddress }),
    })
      .setEncoding("latin1")
      .setTimeout(timeoutMs, () => this.close())
      .on("error", (error) => this.#reply.reject(error))
      .on("close", () => this.#reply.reject(new Error("the connection closed")))
      .on("data", (chunk: string) => this.#received(chunk));
  }

  get isOpen(): boolean {
    return this.#socket.writable;
  }

  /** Go's client, Python's and `fetch` all accept gzip. */
  ask(method: "GET" | "PUT", path: string, body: string | Buffer = "", headerLines = ""): Promise<HttpReply> {
    const socket = this.#socket;
    const header = method === "PUT" ? `Content-Length: ${body.length}` : "Accept-Encoding: gzip";
    this.#reply = Promise.withResolvers();
    this.#text = "";
    socket.cork();
    socket.write(`${method} ${path} HTTP/1.1\r\nHost: 127.0.0.1\r\n${header}\r\n${headerLines}\r\n`);
    if (body.length > 0) socket.write(body);
    socket.uncork();
    return this.#reply.promise;
  }

  get(key: string): Promise<HttpReply> {
    return this.ask("GET", `/v1/kv/${key}`);
  }

  async put(key: string, value: Buffer): Promise<void> {
    if ((await this.ask("PUT", `/v1/kv/${key}`, value)).body.trim() !== "true") throw new Error(`${key} was refused`);
  }

  putMany(pairs: readonly [string, Buffer][]): Promise<HttpReply> {
    const operations = pairs.map(([Key, value]) => ({ KV: { Verb: "set", Key, Value: value.toString("base64") } }));
    return this.ask("PUT", "/v1/txn", JSON.stringify(operations));
  }

  close(): void {
    this.#socket.destroy();
  }

  #received(chunk: string): void {
    const text = (this.#text += chunk);
    const bodyAt = text.indexOf("\r\n\r\n") + 4;
    if (bodyAt < 4) return;
    const head = text.slice(0, bodyAt);
    const length = /content-length: (\d+)/i.exec(head)?.[1];
    if (length === undefined ? !text.endsWith("\r\n0\r\n\r\n") : text.length < bodyAt + Number(length)) return;
    if (head.startsWith("HTTP/1.1 200")) this.#reply.resolve({ head, body: text.slice(bodyAt) });
    else this.#reply.reject(new Error(text.slice(0, bodyAt + 200)));
  }
}

/** Gives each put an idempotency key. One that is not honoured is an error. */
export class KeyedCaller extends HttpCaller {
  readonly #slot = randomUUID();
  #sequence = 0;

  putWithHeader(key: string, value: Buffer): Promise<void> {
    return honoured(this.ask("PUT", `/v1/kv/${key}`, value, `Idempotency-Key: ${this.#slot}-${++this.#sequence}\r\n`));
  }

  /** The strict form, as the typed client sends it. */
  putInSlot(key: string, value: Buffer): Promise<void> {
    const query = `once-key=${this.#slot}&once-start=${Date.now()}&once-sequence=${++this.#sequence}`;
    return honoured(this.ask("PUT", `/v1/once/kv/${key}?${query}`, value));
  }
}

async function honoured(reply: Promise<HttpReply>): Promise<void> {
  if (!/x-proconsul-idempotency: honoured/i.test((await reply).head))
    throw new Error("An idempotency key was ignored. The table may be full: use fewer rounds.");
}

const sessions = new WeakMap<Program, ClientHttp2Session>();
const varint = (value: number): number[] => (value < 128 ? [value] : [(value & 127) | 128, ...varint(value >> 7)]);
const field = (number: number, bytes: Buffer): Buffer =>
  Buffer.concat([Buffer.from([(number << 3) | 2, ...varint(bytes.length)]), bytes]);
const pair = (key: string, value: Buffer): Buffer => Buffer.concat([field(1, Buffer.from(key)), field(2, value)]);

/** Calls over gRPC. All callers share one connection, as in etcd's own client. */
export function etcdCaller(member: Program): KvCaller {
  const url = `http://127.0.0.1:${member.ports.http}`;
  const session = sessions.get(member) ?? connectHttp2(url, { maxSessionMemory: 200 }).on("error", () => {});
  sessions.set(member, session);
  const call = (name: string, message: Buffer): Promise<void> =>
    new Promise((resolve, reject) => {
      const frame = Buffer.concat([Buffer.alloc(5), message]);
      frame.writeUInt32BE(message.length, 1);
      let status: unknown;
      session
        .request({ ":method": "POST", ":path": `/etcdserverpb.KV/${name}`, "content-type": "application/grpc" })
        .on("trailers", (trailers) => (status = trailers["grpc-status"]))
        .on("error", reject)
        .on("close", () => (status === "0" ? resolve() : reject(new Error(`${name} failed`))))
        .resume()
        .end(frame);
    });
  return {
    get: (key) => call("Range", field(1, Buffer.from(key))),
    put: (key, value) => call("Put", pair(key, value)),
    putMany: (pairs) => call("Txn", Buffer.concat(pairs.map((each) => field(2, field(2, pair(...each)))))),
    close() {},
  };
}

export interface DnsCaller extends Caller {
  /** Asks for A records. A reply without any is an error. */
  lookUp(name: string): Promise<void>;
}

/** A query for A records. */
export function dnsQuery(id: number, name: string): Buffer {
  const labels = name.split(".").map((label) => String.fromCharCode(label.length) + label);
  const query = Buffer.from(`\0\0\0\0\0\u0001\0\0\0\0\0\0${labels.join("")}\0\0\u0001\0\u0001`, "latin1");
  query.writeUInt16BE(id);
  return query;
}

export function dnsCaller({ ports }: Program): DnsCaller {
  let id = 0;
  let take: (reply: Buffer) => void;
  const socket = createSocket("udp4").on("message", (reply) => reply.readUInt16BE(0) === id && take(reply));
  const lookUp = (name: string): Promise<void> =>
    new Promise((resolve, reject) => {
      const timer = setTimeout(() => reject(new Error("no DNS reply")), TIMEOUT_MS);
      take = (reply) => {
        clearTimeout(timer);
        if (reply.readUInt16BE(6) > 0) resolve();
        else reject(new Error(`no address for ${name}`));
      };
      id = (id + 1) & 0xffff;
      socket.send(dnsQuery(id, name), ports.dns, "127.0.0.1");
    });
  return { lookUp, close: () => socket.close() };
}
