// Lets a busy port accept the connections that wait for it. libuv accepts one in each turn of the event loop, so a new
// client would wait a long turn for each one ahead of it, and its heartbeat could come too late. While connections
// arrive in every turn, requests therefore wait, which keeps the turns short.
import { setImmediate } from "node:timers";
import type { HttpRequest } from "../../../src/http/request.ts";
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

let turns = 0;
let turnsAllowed = FIRST_TURNS;
let hasAccepted = false;
let isCounting = false;
let waiting: (() => void)[] = [];

/** Reports a connection that was accepted in this turn. */
export function noteAccepted(): void {
  if (!ACCEPTS_ONE_AT_A_TIME) return;
  if (!isCounting) setImmediate(endTurn);
  isCounting = hasAccepted = true;
}

/** Wraps a handler, so that its requests wait while connections queue. */
export function afterAccepting<Asked extends Pick<HttpRequest, "method" | "target">, Answer>(
  handle: (request: Asked) => Answer | Promise<Answer>,
): (request: Asked) => Answer | Promise<Answer> {
  return (request) =>
    turns < QUEUE_TURNS || isHeartbeat(request.method, request.target)
      ? handle(request)
      : new Promise<void>((go) => waiting.push(go)).then(() => handle(request));
}

function endTurn(): void {
  isCounting = hasAccepted && ++turns < turnsAllowed;
  if (!isCounting) turnsAllowed = hasAccepted ? Math.min(TURNS_MAX, 2 * turnsAllowed) : FIRST_TURNS;
  hasAccepted = false;
  if (isCounting) return void setImmediate(endTurn);
  turns = 0;
  const resumes = waiting;
  waiting = [];
  for (const resume of resumes) resume();
}
