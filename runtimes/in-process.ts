// Reaches an agent from the program that it runs in, without a socket. The test agent and embedded agents share this.
import { type Client, createClient } from "../src/client/client.ts";
import { asyncDispose } from "../src/client/clock.ts";
import { toResponse } from "../src/http/reply.ts";
import type { RunningAgent } from "../src/running-agent.ts";
import { WebRequest } from "../src/http/web-request.ts";
import { SERF_HEALTH } from "../src/server/leader/member-to-catalog.ts";
import { OperationalError } from "../src/types/error.ts";
import { isBlocking } from "./waiting-queries.ts";

/** An agent inside this program. */
export interface InProcessAgent extends AsyncDisposable {
  /** A client of this agent, with the operator APIs. Its token is `acl.tokens.initial_management`, if that is set. */
  readonly client: Client;
  /**
   * Sends a request to the agent's HTTP API. It takes a path or a URL, whose host is ignored. It adds no token and
   * follows no redirect. It rejects with a TypeError once the agent is closed.
   */
  readonly fetch: (input: string | URL | Request, init?: RequestInit) => Promise<Response>;
  /** Closes the client and stops the agent. Calling it again does nothing. */
  close(): Promise<void>;
}

const ORIGIN = "http://127.0.0.1:8500";
const READY_MS_MAX = 60_000;
const READY_POLL_MS = 2;

/**
 * @param stop stops the agent and frees what it holds
 * @param onRequest sees the options of each request, also those of `client`
 * @param drain runs before `stop`. Meanwhile, requests that wait for no change may still get their replies.
 */
export function inProcess(
  running: RunningAgent,
  stop: () => Promise<void>,
  onRequest?: (init?: RequestInit) => void,
  drain?: (isBusy: () => boolean) => Promise<void>,
): InProcessAgent {
  /** Ends each request in flight. The value says whether a stop waits for it. */
  const open = new Map<(reason: unknown) => void, boolean>();
  let isStopped = false;
  const closed = (): TypeError => new TypeError("the agent is closed");

  const fetch: InProcessAgent["fetch"] = async (input, init) => {
    if (isStopped) throw closed();
    onRequest?.(init);
    const given = new Request(typeof input === "string" ? new URL(input, ORIGIN) : input, init);
    // Node drops the link from a request's signal to the caller's when the request is collected.
    const signal = init?.signal ?? (input instanceof Request ? input : given).signal;
    signal.throwIfAborted();
    const gone = new AbortController();
    const { promise: ended, reject } = Promise.withResolvers<never>();
    let stream: TransformStreamDefaultController | undefined;
    const forget = (): void => {
      open.delete(end);
      signal.removeEventListener("abort", aborted);
    };
    const end = (reason: unknown): void => {
      forget();
      reject(reason);
      stream?.error(reason);
      gone.abort(reason);
    };
    const aborted = (): void => end(signal.reason);
    open.set(end, drain !== undefined && !isBlocking({ method: given.method, target: given.url }));
    signal.addEventListener("abort", aborted);
    try {
      const request = new Request(given, { signal: gone.signal });
      const reply = await Promise.race([running.handle(new WebRequest(request, () => "127.0.0.1")), ended]);
      if (!(reply.body instanceof ReadableStream)) {
        forget();
        // Hono's server for Node replaces `Response` with a class that does not copy a shared reply's `Headers`.
        return toResponse({ status: reply.status, headers: reply.headers, body: reply.body });
      }
      // Nobody may ever read this body.
      if (open.has(end)) open.set(end, false);
      // As over a socket, an abort also ends a body that is still being read.
      const through = new TransformStream({ start: (controller) => void (stream = controller) });
      reply.body.pipeTo(through.writable).then(forget, end);
      return toResponse({ status: reply.status, headers: reply.headers, body: through.readable });
    } catch (error) {
      forget();
      throw error;
    }
  };

  // Its requests need no connections.
  const client = createClient({
    fetch,
    concurrency: Infinity,
    token: running.agent.config.acl.tokens.initialManagement,
  });
  let closing: Promise<void> | undefined;
  const closeOnce = async (): Promise<void> => {
    try {
      // The client goes first, because it deregisters its services.
      await client.close();
    } finally {
      isStopped = true;
      for (const [end, isAwaited] of open) if (!isAwaited) end(closed());
      try {
        await drain?.(() => [...open.values()].includes(true));
      } finally {
        for (const end of open.keys()) end(closed());
        await stop();
      }
    }
  };
  const close = (): Promise<void> => (closing ??= closeOnce());
  return { client, fetch, close, [asyncDispose]: close } as InProcessAgent;
}

/**
 * Waits until a lone server leads and its node is in the catalog, which sessions and locks need.
 * @param hasStopped true once the agent has stopped by itself
 * @throws OperationalError if it stops or takes over a minute
 */
export async function untilLeading({ agent }: RunningAgent, hasStopped: () => boolean): Promise<void> {
  const { server, config, platform } = agent;
  const deadline = platform.now() + READY_MS_MAX;
  while (!server.leading || !server.readable || server.state.check(config.nodeName, SERF_HEALTH).value === null) {
    if (hasStopped() || platform.now() > deadline)
      throw new OperationalError("no-leader", "the agent did not become the leader; its log says why");
    await new Promise((resolve) => setTimeout(resolve, READY_POLL_MS));
  }
}
