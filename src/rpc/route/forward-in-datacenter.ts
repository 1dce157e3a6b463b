// Delivers a request within the datacenter, to this agent's upstream. For a server that is its leader, and for a client
// agent it is the server that it uses.
import type { Timer, Timers } from "../../host/timers.ts";
import { type ErrorCode, OperationalError } from "../../types/error.ts";
import { backoffMs } from "../../util/backoff.ts";
import type { LocalServer, Upstream } from "./route-dependencies.ts";
import { isNotCaughtUp, noLeader, noServers } from "../errors.ts";
import type { Peer } from "../wire/peer-calls.ts";
import type { CommandRequest } from "../request.ts";
import { type Delivery, NO_SERVER, type RetryLink, unlessLost } from "./retry-loop.ts";

/** The first and the longest pause between attempts. */
const BACKOFF_MIN_MS = 10;
const BACKOFF_MAX_MS = 250;
/** How long to wait for the result of a write after its leader has stepped down. */
const STEPPED_DOWN_MS = 200;
/** The extra wait of a write at a stalled server. The total is about 5 s, as long as followers wait for a leader. */
const STALLED_MS = 3000;
/** If a server has not replied after this long, check that it is alive. */
const DOUBT_MS = 1000;
/** The check is repeated for a request that should not block, and that another server could take over. */
const DOUBT_AGAIN_MS = 3000;
/**
 * The interval of that check for a write to a server whose address is a URL. Uploads share the link and may all end
 * late, so only pings show that the server lives.
 */
const UPLOAD_DOUBT_MS = 20_000;

/**
 * After these errors a request certainly was not carried out. A client agent leaves it to its server to wait for a
 * leader.
 */
const UNDONE_BY_LEADER: ReadonlySet<ErrorCode> = new Set(["not-leader", "no-leader", "unreachable"]);
const UNDONE_BY_SERVER: ReadonlySet<ErrorCode> = new Set(["unreachable"]);
/** These errors mean that there was no reply. A read can be retried. */
export const SILENT: ReadonlySet<ErrorCode> = new Set(["unreachable", "timeout", "outcome-unknown", "shutting-down"]);

/** The agent that delivers. */
export interface UpstreamHost {
  /** Null on a client agent. */
  readonly server: LocalServer | null;
  readonly upstream: Upstream;
  readonly timers: Timers;
}

/** The attempts of one request. */
export class UpstreamLink<T> implements RetryLink<T> {
  readonly waitsForLeader = false;
  readonly #host: UpstreamHost;
  readonly #delivery: Delivery<T>;
  readonly #here: (leader: LocalServer) => T | Promise<T>;
  #peer: Peer | null = null;
  #retries = 0;
  /** A server has replied that it has not caught up. That says more than the silence of the others. */
  #isStarting = false;

  /** @param here runs the request if this server is the leader. */
  constructor(host: UpstreamHost, delivery: Delivery<T>, here: (leader: LocalServer) => T | Promise<T>) {
    this.#host = host;
    this.#delivery = delivery;
    this.#here = here;
  }

  attempt(): T | Promise<T> | typeof NO_SERVER {
    const { server, upstream } = this.#host;
    this.#peer = upstream.peer;
    if (server?.leading === true) return this.#here(server);
    return this.#peer === null ? NO_SERVER : this.#delivery.send(this.#peer);
  }

  failed(error: OperationalError): void {
    const { server, upstream } = this.#host;
    const { code, isAnswer } = error;
    const isSilent = SILENT.has(code);
    this.#isStarting ||= isNotCaughtUp(error);
    // A server that reports an unknown outcome from another datacenter is not at fault.
    if (this.#peer !== null && isSilent && !(isAnswer && code === "outcome-unknown")) upstream.failed(this.#peer);
    if (this.#peer !== null && code === "no-leader" && upstream.isLeft?.(this.#peer) === true) return;
    const isUndone = (server === null ? UNDONE_BY_SERVER : UNDONE_BY_LEADER).has(code);
    if (!isUndone && (this.#delivery.isWrite || !isSilent)) throw error;
  }

  async pause(leftMs: number, hasFailed: boolean): Promise<void> {
    const { upstream } = this.#host;
    await upstream.untilChange(
      hasFailed ? backoffMs(this.#retries, BACKOFF_MIN_MS, Math.min(leftMs, BACKOFF_MAX_MS)) : leftMs,
    );
    // A new leader will be ready shortly, so reset the backoff.
    const isNew = upstream.peer?.id !== this.#peer?.id;
    this.#retries = isNew ? 0 : this.#retries + 1;
  }

  exhausted(failure: OperationalError | null): OperationalError {
    if (this.#isStarting) return noLeader();
    if (failure !== null && failure.code !== "not-leader" && failure.code !== "no-leader") return failure;
    const { server } = this.#host;
    return server === null ? noServers() : noLeader(server.group?.recovery.advice);
  }
}

/**
 * Runs a write on the leader that has received it. That rarely needs a second attempt, so the first one skips the retry
 * loop.
 * @param deliver takes over if the write certainly was not carried out.
 */
export function firstAtLeader<A, R>(
  leader: LocalServer,
  request: CommandRequest<A, R>,
  deliver: () => Promise<R>,
): R | Promise<R> {
  const failed = (error: unknown): Promise<R> => {
    if (error instanceof OperationalError && UNDONE_BY_LEADER.has(error.code)) return deliver();
    throw error;
  };
  try {
    const result = leader.requests.command(request);
    return result instanceof Promise ? result.catch(failed) : result;
  } catch (error) {
    return failed(error);
  }
}

/** @param isLeaderLost another server leads, or the peer has said that none does. Silence alone does not show that. */
function lostError({ address }: Peer, isWrite: boolean, isLeaderLost: boolean): OperationalError {
  const message = isLeaderLost
    ? `leadership lost while waiting for an answer${isWrite ? "" : ` from ${address}`}`
    : `lost contact with the server at ${address} while waiting for an answer: check that it runs, and that no firewall blocks its port`;
  return new OperationalError(isWrite ? "outcome-unknown" : "unreachable", message);
}

/**
 * Waits for a call to the upstream, unless that server fails or the leader changes.
 * @throws OperationalError `outcome-unknown` for a write and `unreachable` for a read in that case.
 */
export function whileUpstream<T>(
  { server = null, timers, upstream }: Omit<UpstreamHost, "server"> & Partial<UpstreamHost>,
  peer: Peer,
  isWrite: boolean,
  call: Promise<T>,
  isBlocking = true,
): Promise<T> {
  if (upstream.answered !== undefined) {
    const answered = (): void => upstream.answered?.(peer);
    call.then(answered, (error: unknown) => error instanceof OperationalError && error.isAnswer && answered());
  }
  return unlessLost(call, (giveUp) => {
    let timer: Timer | null = null;
    let wasLeaderless = false;
    const forget = upstream.onChange(() => {
      const isRegained = wasLeaderless && upstream.peer?.id === peer.id;
      wasLeaderless = upstream.peer === null;
      const isLost = upstream.isLost(peer) || (!isWrite && upstream.isLeft?.(peer) === true);
      if (timer !== null || !(isRegained || isLost)) return;
      const error = lostError(peer, isWrite, isLost && (server !== null || !upstream.isLost(peer)));
      // A read is simply retried.
      if (!isWrite) return giveUp(error);
      // Contact with the same leader was lost and regained. The write goes on unless its connection has died.
      if (!isLost) return void upstream.ping?.(peer).catch(() => giveUp(error));
      // A former leader still reports the results of its writes, so wait for them.
      timer = timers.after(STEPPED_DOWN_MS, () => {
        // A server that has only paused may have answered another call by now, and needs time for this one.
        const isBack = server === null && !upstream.isLost(peer);
        if (isBack || upstream.isStalled?.(peer) === true) timer = timers.after(STALLED_MS, () => giveUp(error));
        else giveUp(error);
      });
    });
    const check = (): void => {
      upstream.doubt(peer);
      if (!isWrite && !isBlocking) doubt = timers.after(DOUBT_AGAIN_MS, check);
      else if (isWrite && peer.address.includes("://")) doubt = timers.after(UPLOAD_DOUBT_MS, check);
    };
    const doubtAtMs = timers.now + DOUBT_MS;
    // Blocking queries are meant to wait, so all that begin within a second share one ping.
    let doubt = timers.at(isBlocking && !isWrite ? Math.round(doubtAtMs / DOUBT_MS) * DOUBT_MS : doubtAtMs, check);
    return () => {
      forget();
      timers.cancel(timer);
      timers.cancel(doubt);
    };
  });
}
