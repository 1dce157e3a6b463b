// Lets a busy port accept the connections that wait for it. libuv accepts one in each turn of the event loop, so a new
// client would wait a long turn for each one ahead of it, and its heartbeat could come too late. While connections
// arrive in every turn, requests therefore wait, which keeps the turns short. On every runtime they also wait
// once they have had their slice of a turn, or hundreds of ready sockets would keep gossip waiting for seconds.
import { setImmediate } from "node:timers";
import type { HttpRequest } from "../../../src/http/request.ts";
import { WaitQueue } from "../../../src/rpc/admission/wait-queue.ts";
import { isHeartbeat } from "./heartbeats.ts";
import { ACCEPTS_ONE_AT_A_TIME } from "../workarounds.ts";

/** A connection in each of this many turns shows that more are waiting. */
const QUEUE_TURNS = 3;
/**
 * Requests wait for this many turns, and twice as many each time that connections are left over. A limit in time would
 * let no connection in on a starved machine.
 */
const FIRST_TURNS = 64;
const TURNS_MAX = 256;
/** Much longer than the slice of `request-queue.ts`, so that a crowd waits there, where hang-ups are noticed. */
const SLICE_MS = 150;
const CONNECTIONS_AT_ONCE = 32;

let turns = 0;
let turnsAllowed = FIRST_TURNS;
let hasAccepted = false;
let isCounting = false;
/** Requests that have waited for connections, and need not do so again. */
let released = 0;
let sliceFromMs: number | null = null;
const waiting = new WaitQueue<() => void>();
const paused = new WaitQueue<() => void>();
let startedConnections = 0;

/** Reports a connection that was accepted in this turn. */
export function noteAccepted(): void {
  if (!ACCEPTS_ONE_AT_A_TIME) return;
  if (!isCounting) setImmediate(endTurn);
  isCounting = hasAccepted = true;
}

/** Reports a request of `node:http`, which reads ahead in its body. So few of those may wait for connections. */
export function noteUnpaused(): void {
  if (turns >= QUEUE_TURNS) turns += TURNS_MAX / CONNECTIONS_AT_ONCE;
}

/** Wraps a handler, so that its requests wait while connections queue, or once the turn is long. */
export function afterAccepting<Asked extends Pick<HttpRequest, "method" | "target">, Answer>(
  handle: (request: Asked) => Answer | Promise<Answer>,
): (request: Asked) => Answer | Promise<Answer> {
  return (request) =>
    (waiting.size === 0 && mayStart()) || isHeartbeat(request.method, request.target)
      ? handle(request)
      : new Promise<void>((go) => waiting.add(go, 0)).then(() => handle(request));
}

/** Lets a paused connection start in its turn. Bun and Deno would otherwise read hundreds of bodies at once. */
export function startInTurn(start: () => void): void {
  if (paused.size === 0 && startedConnections < CONNECTIONS_AT_ONCE) startConnection(start);
  else paused.add(start, 0);
}

/** The first requests of these connections come in the next turn, and the next group waits behind them. */
function startConnection(start: () => void): void {
  if (startedConnections++ === 0)
    setImmediate(() => setImmediate(() => (waiting.size === 0 ? nextGroup() : waiting.add(nextGroup, 0))));
  start();
}

function nextGroup(): void {
  startedConnections = 0;
  for (let left = Math.min(paused.size, CONNECTIONS_AT_ONCE); left > 0; left--) startConnection(paused.take(0));
}

function mayStart(): boolean {
  if (turns >= QUEUE_TURNS && released === 0) return false;
  const nowMs = performance.now();
  if (sliceFromMs === null) setImmediate(endSlice);
  return nowMs - (sliceFromMs ??= nowMs) < SLICE_MS;
}

function endSlice(): void {
  sliceFromMs = null;
  if (waiting.size > 0) void startWaiting();
}

async function startWaiting(): Promise<void> {
  while (waiting.size > 0 && mayStart()) {
    released = Math.max(0, released - 1);
    waiting.take(0)();
    // The request runs now, so that its time counts.
    await Promise.resolve();
  }
}

function endTurn(): void {
  isCounting = hasAccepted && ++turns < turnsAllowed;
  if (!isCounting) turnsAllowed = hasAccepted ? Math.min(TURNS_MAX, 2 * turnsAllowed) : FIRST_TURNS;
  hasAccepted = false;
  if (isCounting) return void setImmediate(endTurn);
  turns = 0;
  released = waiting.size;
  void startWaiting();
}
