// An archive in Redis or Valkey, with one key for each object. It speaks RESP2:
// https://redis.io/docs/latest/develop/reference/protocol-spec/
import { Buffer } from "node:buffer";
import { once } from "node:events";
import { connect, isIP, type Socket } from "node:net";
import { childrenOf } from "../../../src/features/backup/archive/archive-and-encryption.ts";
import type { ObjectStorage } from "../../../src/types/object-storage.ts";
import { text } from "../../../src/util/bytes.ts";
import { reasonOf } from "../../../src/util/error-reason.ts";
import { unescaped } from "../../../src/util/url-escapes.ts";
import { NoReply, StorageLink, type StorageTransfer } from "../../storage/storage-link.ts";
import { connectTrusted, inTime } from "../tls/outside-connections.ts";
import { keepAlive } from "../sockets/keep-alive.ts";
import { lookup } from "../lookup/look-up.ts";
import { unneededSignal } from "./unneeded-signal.ts";

type Reply = Uint8Array | string | null | Reply[];
type Word = Uint8Array | string;

/** A command that waits for its reply. */
interface Waiting {
  readonly bytes: number;
  readonly signal: AbortSignal | undefined;
  resolve(reply: Reply): void;
  reject(error: Error): void;
}

type Watch = (fail: (error: Error) => void, sentBytes: number) => StorageTransfer;

/** A connection that is silent for this long is closed, unless a large value may still be on its way to the server. */
const SILENCE_MS = 25_000;
const CRLF = Buffer.from("\r\n");

/** The objects at `redis[s]://[user:password@]host[:port]/database/path`. @throws Error if the URL is invalid. */
export function redisObjects(
  url: URL,
  received?: (bytes: number) => void,
  silenceMs: number = SILENCE_MS,
): ObjectStorage {
  const [, database = "", ...path] = url.pathname.split("/");
  if (!/^\d*$/.test(database))
    throw new Error("the path must start with the database number, as in redis://host/0/path");
  const prefix = `${path.filter(Boolean).join(":") || "proconsul"}:`;
  const link = new StorageLink(silenceMs, received);
  const watch: Watch = (fail, bytes) => link.watch(fail, { bytes, probe: (signal) => probe(url, signal) });
  let current: Promise<RedisConnection> | null = null;
  const forget = (): void => void (current = null);
  const open = async (): Promise<RedisConnection> => {
    const socket = await inTime((signal) => connectTo(url, signal), silenceMs).catch((error: unknown) => {
      forget();
      throw new Error(reasonOf(error));
    });
    const connection = new RedisConnection(socket, watch, forget);
    await connection.logIn(url, database);
    return connection;
  };
  const send = async (...words: Word[]): Promise<Reply> => (await (current ??= open())).send(words);
  return {
    get: async (name, ahead) =>
      (await (
        await (current ??= open())
      ).send(["GET", prefix + name], ahead && unneededSignal(ahead))) as Uint8Array | null,
    has: async (name) => (await send("EXISTS", prefix + name)) === "1",
    set: async (name, bytes) => void (await send("SET", prefix + name, bytes)),
    create: async (name, bytes) => (await send("SET", prefix + name, bytes, "NX")) !== null,
    delete: async (names) => void (await send("DEL", ...names.map((name) => prefix + name))),
    async list(folder) {
      const pattern = `${(prefix + folder).replaceAll(/[*?[\]\\]/g, "\\$&")}*`;
      const names = new Set<string>();
      let cursor = "0";
      do {
        const page = await send("SCAN", cursor, "MATCH", pattern, "COUNT", "5000").catch(nullIfForbidden);
        if (page === null) return null;
        const [next, keys] = page as [Uint8Array, Uint8Array[]];
        for (const name of childrenOf(prefix + folder, keys.map(text))) names.add(name);
        cursor = text(next);
      } while (cursor !== "0");
      return [...names];
    },
  };
}

/** A user who may not scan, or a proxy that cannot, still works. */
function nullIfForbidden(error: unknown): null {
  if (!/^(?:NOPERM|ERR (?:unknown|unsupported) command)/i.test(reasonOf(error))) throw error;
  return null;
}

/** With TLS, it resolves once the certificate is checked, so the password reaches no other server. */
async function connectTo({ protocol, hostname, port }: URL, signal: AbortSignal): Promise<Socket> {
  const host = hostname.replaceAll(/^\[|\]$/g, "");
  const to = { host, port: Number(port || 6379) };
  if (protocol === "rediss:") return connectTrusted({ ...to, ...(isIP(host) === 0 && { servername: host }) }, signal);
  const socket = connect({ ...to, lookup });
  try {
    await once(socket, "connect", { signal });
    keepAlive(socket);
    return socket;
  } catch (error) {
    socket.destroy();
    throw error;
  }
}

/** Any reply shows that the server can be reached, also the one that asks for a password. */
async function probe(url: URL, signal: AbortSignal): Promise<void> {
  const socket = await connectTo(url, signal);
  try {
    socket.on("error", () => {}).write("*1\r\n$4\r\nPING\r\n");
    await once(socket, "data", { signal });
  } finally {
    socket.destroy();
  }
}

class RedisConnection {
  readonly #socket: Socket;
  readonly #closed: () => void;
  readonly #watch: Watch;
  readonly #waiting: Waiting[] = [];
  /** Watches the progress of the first waiting command. The others are behind it on the connection. */
  #transfer: StorageTransfer | null = null;
  /** The lists that are being received, the innermost last. */
  readonly #lists: { items: Reply[]; length: number }[] = [];
  #received: Buffer[] = [];
  /** The bytes that the current reply still lacks. A large value is joined only once. */
  #lacking = 0;
  #error: Error | null = null;

  constructor(socket: Socket, watch: Watch, closed: () => void) {
    this.#watch = watch;
    this.#socket = socket;
    this.#closed = closed;
    socket.setNoDelay(true).setTimeout(SILENCE_MS);
    socket.on("timeout", () => this.#waiting.length === 0 && this.#close("the connection was idle"));
    socket.on("error", (error) => this.#close(reasonOf(error)));
    socket.on("close", () => this.#close("the connection was closed"));
    socket.on("data", (chunk: Buffer) => this.#receive(chunk));
  }

  async logIn({ username, password }: URL, database: string): Promise<void> {
    const login = [username, password].filter(Boolean).map((part) => Buffer.from(unescaped(part), "latin1"));
    if (password !== "") await this.send(["AUTH", ...login]);
    if (Number(database) !== 0) await this.send(["SELECT", database]);
  }

  send(words: readonly Word[], signal?: AbortSignal): Promise<Reply> {
    signal?.throwIfAborted();
    if (this.#error !== null) return Promise.reject(this.#error);
    const parts = words.flatMap((word) => {
      const bytes = typeof word === "string" ? Buffer.from(word) : word;
      return [Buffer.from(`$${bytes.length}\r\n`), bytes, CRLF];
    });
    const command = Buffer.concat([Buffer.from(`*${words.length}\r\n`), ...parts]);
    this.#socket.ref().write(command);
    // Only closing the connection stops replies that have been asked for.
    const giveUp = (): void => {
      if (this.#waiting.every((each) => each.signal?.aborted)) this.#close("the replies are no longer needed");
    };
    signal?.addEventListener("abort", giveUp);
    return new Promise<Reply>((resolve, reject) => {
      this.#waiting.push({ bytes: command.length, signal, resolve, reject });
      this.#watchFirst();
    }).finally(() => signal?.removeEventListener("abort", giveUp));
  }

  #watchFirst(): void {
    const [first] = this.#waiting;
    if (first === undefined) return;
    this.#transfer ??= this.#watch(
      (error) => this.#close(error instanceof NoReply ? "no reply in time" : error.message),
      first.bytes,
    );
  }

  #receive(chunk: Buffer): void {
    this.#transfer?.received(chunk.length);
    this.#received.push(chunk);
    if ((this.#lacking -= chunk.length) > 0) return;
    let rest = Buffer.concat(this.#received);
    for (let lineEnd = rest.indexOf(CRLF); lineEnd >= 0; lineEnd = rest.indexOf(CRLF)) {
      const line = rest.toString("utf8", 0, lineEnd);
      // After an error, a new connection can log in again or reach a new primary.
      if (line.startsWith("-")) return this.#close(line.slice(1));
      if (!/^(?:[+:]|\$(?:-1|\d+)$|\*\d+$)/.test(line))
        return this.#close("the server does not speak the Redis protocol");
      const length = line.startsWith("$") ? Number(line.slice(1)) : -1;
      const end = lineEnd + 2 + (length < 0 ? 0 : length + 2);
      if ((this.#lacking = end - rest.length) > 0) break;
      const scalar = line === "$-1" ? null : line.slice(1);
      if (line === "*0") this.#deliver([]);
      else if (line.startsWith("*")) this.#lists.push({ items: [], length: Number(scalar) });
      else this.#deliver(length < 0 ? scalar : new Uint8Array(rest.subarray(lineEnd + 2, end - 2)));
      rest = rest.subarray(end);
    }
    this.#received = [rest];
    if (this.#waiting.length === 0) this.#socket.unref();
  }

  #deliver(reply: Reply): void {
    const list = this.#lists.at(-1);
    if (list === undefined) {
      this.#waiting.shift()?.resolve(reply);
      this.#transfer?.end();
      this.#transfer = null;
      return this.#watchFirst();
    }
    if (list.items.push(reply) < list.length) return;
    this.#lists.pop();
    this.#deliver(list.items);
  }

  #close(reason: string): void {
    if (this.#error === null) this.#closed();
    this.#error ??= new Error(reason);
    this.#transfer?.end();
    this.#socket.destroy();
    for (const { reject } of this.#waiting.splice(0)) reject(this.#error);
  }
}
