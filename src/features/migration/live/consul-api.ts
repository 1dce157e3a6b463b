// A server's access to Consul's HTTP API. Only `ConsulAdmin` uses the management token.
import type { Agent } from "../../../agent/agent.ts";
import { UNSEEN_BYTES_PER_MS } from "../../../rpc/link/link.ts";
import { ProgressTimeout } from "../../../rpc/link/progress-timeout.ts";
import { textMeans } from "../../../types/error-phrases.ts";
import { OperationalError } from "../../../types/error.ts";
import type { MigrationTransfer } from "../../../types/migration.ts";
import { text, utf8 } from "../../../util/bytes.ts";
import { parseJson, stringifyJson } from "../../../util/json.ts";
import { reasonOf } from "../../../util/error-reason.ts";
import { readConsulSnapshotFile } from "../consul-snapshot.ts";
import type { ConsulState } from "../consul/snapshot-to-rows.ts";
import type { ConsulCall, ConsulReply } from "../agent-migration.ts";
import { pauseWork } from "./waiting.ts";

/**
 * Sends a request to the configured address, at most once, and follows no redirect.
 * @throws OperationalError `unreachable` if it certainly was not sent. Any other error leaves that open.
 */
export type ConsulTransport = (
  call: ConsulCall,
  token: string,
  signal: AbortSignal,
  progress?: CallProgress,
) => Promise<ConsulReply>;

/** Hears the size of each piece of a request's body that the system takes, and of each piece of the reply. */
export interface CallProgress {
  readonly sent: (bytes: number) => void;
  readonly received: (bytes: number) => void;
}

/** How long Consul may be silent, in addition to a blocking query's wait. */
export const CALL_TIMEOUT_MS = 15_000;
/** The same for a snapshot, which Consul writes to its disk first. */
const SNAPSHOT_TIMEOUT_MS = 120_000;
const SNAPSHOT_PATH = "/v1/snapshot";
/** How much of a request a socket's buffer may hold. */
const BUFFERED_BYTES_MAX = 4 * 1024 * 1024;
const MESSAGE_BYTES_MAX = 300;

/** The `X-Consul-Index` of a reply, or 0. */
export const indexOf = ({ headers }: ConsulReply): number => Number(headers["x-consul-index"] ?? 0);

/** @throws OperationalError with Consul's message unless the status is 200. */
export function bodyOf({ status, body }: ConsulReply): Uint8Array {
  if (status === 200) return body;
  const code = status === 403 ? "permission-denied" : status === 404 ? "not-found" : "refused";
  throw new OperationalError(code, `Consul replied ${status}: ${text(body.subarray(0, MESSAGE_BYTES_MAX)).trim()}`);
}

/** Parses a reply. @throws OperationalError as `bodyOf`, or if it is not JSON. */
export function jsonOf<T>(reply: ConsulReply): T {
  const body = text(bodyOf(reply));
  try {
    return parseJson(body) as T;
  } catch {
    throw new OperationalError("refused", "Consul's reply is not JSON: check migration.consul_address");
  }
}

/** A PUT request with a JSON body. */
export const putCall = (target: string, value: unknown): ConsulCall => ({
  method: "PUT",
  target,
  body: utf8(stringifyJson(value)),
});

/** Sends requests. One fails when Consul is silent for its timeout, or falls that far behind the lowest rate. */
export class ConsulLink {
  readonly #agent: Agent;
  readonly #transport: ConsulTransport | null;
  readonly #open = new Set<() => void>();
  /** The number of open requests that have moved bytes. They share the link. */
  #moving = 0;
  #snapshot: (() => MigrationTransfer) | null = null;

  constructor(agent: Agent, transport: ConsulTransport | null) {
    this.#agent = agent;
    this.#transport = transport;
  }

  /** The snapshot that is on its way. */
  get transfer(): MigrationTransfer | undefined {
    return this.#snapshot?.();
  }

  /**
   * @param signal gives the request up
   * @throws OperationalError `unreachable` if the request had no effect, or else `outcome-unknown`.
   */
  async send(
    call: ConsulCall,
    token: string,
    timeoutMs: number = CALL_TIMEOUT_MS,
    signal?: AbortSignal,
  ): Promise<ConsulReply> {
    const { timers, config } = this.#agent;
    if (this.#transport === null)
      throw new OperationalError("refused", `Set migration.consul_address on server ${config.nodeName} and restart it`);
    const controller = new AbortController();
    const abort = (): void => controller.abort();
    let sentBytes = 0;
    let receivedBytes = 0;
    let isOver = false;
    let hasTimedOut = false;
    const timeout = new ProgressTimeout(timers, timeoutMs, () => {
      hasTimedOut = true;
      abort();
    });
    timeout.resume();
    const moved = (sent: number, received: number): void => {
      if (isOver || sent + received === 0) return;
      if (sentBytes + receivedBytes === 0) this.#moving++;
      // The time before the reply's first byte was Consul's work.
      if (receivedBytes === 0 && received > 0) timeout.reset();
      timeout.moved((sent + received) * this.#moving);
      sentBytes += sent;
      receivedBytes += received;
      // Until the reply begins, what was sent may still be in the socket's buffer.
      timeout.graceMs = receivedBytes > 0 ? 0 : Math.min(sentBytes, BUFFERED_BYTES_MAX) / UNSEEN_BYTES_PER_MS;
    };
    const progress: CallProgress = { sent: (bytes) => moved(bytes, 0), received: (bytes) => moved(0, bytes) };
    const transfer = (): MigrationTransfer =>
      call.body === undefined ? { Bytes: receivedBytes } : { Bytes: sentBytes, TotalBytes: call.body.length };
    if (call.target === SNAPSHOT_PATH) this.#snapshot = transfer;
    this.#open.add(abort);
    signal?.addEventListener("abort", abort);
    try {
      return await this.#transport(call, token, controller.signal, progress);
    } catch (error) {
      const isUnsent = error instanceof OperationalError && error.code === "unreachable";
      const why = hasTimedOut ? "timed out" : reasonOf(error);
      throw new OperationalError(
        isUnsent || call.method === "GET" ? "unreachable" : "outcome-unknown",
        `Server ${config.nodeName} got no reply from Consul: ${why}${receivedBytes > 0 ? ` after ${receivedBytes} bytes of it` : ""}`,
      );
    } finally {
      isOver = true;
      if (sentBytes + receivedBytes > 0) this.#moving--;
      if (this.#snapshot === transfer) this.#snapshot = null;
      signal?.removeEventListener("abort", abort);
      timeout.pause();
      this.#open.delete(abort);
    }
  }

  stop(): void {
    for (const abort of this.#open) abort();
  }
}

/** The leader's own requests. Once the signal has aborted, they are not sent and their replies are dropped. */
export class ConsulAdmin {
  readonly #agent: Agent;
  readonly #link: ConsulLink;
  readonly #signal: AbortSignal;

  constructor(agent: Agent, link: ConsulLink, signal: AbortSignal) {
    this.#agent = agent;
    this.#link = link;
    this.#signal = signal;
  }

  async send(call: ConsulCall, timeoutMs?: number): Promise<ConsulReply> {
    this.#signal.throwIfAborted();
    // A snapshot that nobody waits for would go on filling the link.
    const signal = call.method === "GET" && call.target === SNAPSHOT_PATH ? this.#signal : undefined;
    const reply = await this.#link.send(call, this.#agent.config.migration?.token ?? "", timeoutMs, signal);
    this.#signal.throwIfAborted();
    if (reply.status !== 403) return reply;
    throw new OperationalError("refused", "Consul refuses migration.consul_token: it must be a management token");
  }

  /** Reads an ACL record, or returns null. Consul may answer 403 for a missing one. */
  async getIfPresent<T>(target: string): Promise<T | null> {
    const reply = await this.#link.send({ method: "GET", target }, this.#agent.config.migration?.token ?? "");
    this.#signal.throwIfAborted();
    const isMissing = reply.status === 404 || (reply.status === 403 && textMeans(text(reply.body), "token-unknown"));
    return isMissing ? null : jsonOf<T>(reply);
  }

  async get<T>(target: string): Promise<T> {
    return jsonOf<T>(await this.send({ method: "GET", target }));
  }

  async put(target: string, value: unknown): Promise<void> {
    bodyOf(await this.send(putCall(target, value)));
  }

  /** Reads a snapshot that holds every write that Consul has acknowledged. */
  async snapshot(): Promise<ConsulState> {
    const reply = await this.send({ method: "GET", target: SNAPSHOT_PATH }, SNAPSHOT_TIMEOUT_MS);
    return readConsulSnapshotFile(bodyOf(reply), () => pauseWork(this.#agent.timers));
  }

  /** Replaces Consul's state. It waits for the reply even after the signal has aborted. */
  async restore(body: Uint8Array): Promise<void> {
    bodyOf(await this.send({ method: "PUT", target: SNAPSHOT_PATH, body }, SNAPSHOT_TIMEOUT_MS));
  }
}
