// A server's access to Consul's HTTP API. Only `ConsulAdmin` uses the management token.
import type { Agent } from "../../../agent/agent.ts";
import { textMeans } from "../../../types/error-phrases.ts";
import { OperationalError } from "../../../types/error.ts";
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
export type ConsulTransport = (call: ConsulCall, token: string, signal: AbortSignal) => Promise<ConsulReply>;

/** How long Consul may take, in addition to a blocking query's wait. */
export const CALL_TIMEOUT_MS = 15_000;
const SNAPSHOT_TIMEOUT_MS = 120_000;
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

/** Sends requests with timeouts. */
export class ConsulLink {
  readonly #agent: Agent;
  readonly #transport: ConsulTransport | null;
  readonly #open = new Set<() => void>();

  constructor(agent: Agent, transport: ConsulTransport | null) {
    this.#agent = agent;
    this.#transport = transport;
  }

  /** @throws OperationalError `unreachable` if the request had no effect, or else `outcome-unknown`. */
  async send(call: ConsulCall, token: string, timeoutMs: number = CALL_TIMEOUT_MS): Promise<ConsulReply> {
    const { timers, config } = this.#agent;
    if (this.#transport === null)
      throw new OperationalError("refused", `Set migration.consul_address on server ${config.nodeName} and restart it`);
    const controller = new AbortController();
    const abort = (): void => controller.abort();
    const timer = timers.after(timeoutMs, abort);
    this.#open.add(abort);
    try {
      return await this.#transport(call, token, controller.signal);
    } catch (error) {
      const isUnsent = error instanceof OperationalError && error.code === "unreachable";
      throw new OperationalError(
        isUnsent || call.method === "GET" ? "unreachable" : "outcome-unknown",
        `Server ${config.nodeName} got no reply from Consul: ${timer.pending ? reasonOf(error) : "timed out"}`,
      );
    } finally {
      timers.cancel(timer);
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
    const reply = await this.#link.send(call, this.#agent.config.migration?.token ?? "", timeoutMs);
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
    const reply = await this.send({ method: "GET", target: "/v1/snapshot" }, SNAPSHOT_TIMEOUT_MS);
    return readConsulSnapshotFile(bodyOf(reply), () => pauseWork(this.#agent.timers));
  }

  /** Replaces Consul's state. It waits for the reply even after the signal has aborted. */
  async restore(body: Uint8Array): Promise<void> {
    bodyOf(await this.send({ method: "PUT", target: "/v1/snapshot", body }, SNAPSHOT_TIMEOUT_MS));
  }
}
