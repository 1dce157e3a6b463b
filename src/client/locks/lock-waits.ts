// A wait is a pending call for a lock or semaphore. This keeps the waits of each client, so that closing the client
// ends them, and the client's settings that they need. They are looked up by the client's `session`, because
// `acquireLock` and `acquireSemaphore` take any object that has one.
import type { SessionArea } from "../api/session.ts";
import type { ConnectionBudget } from "../budget/budget.ts";

/** The waits of one client. */
export interface Waits {
  /** Each ends one wait, and resolves when that has cleaned up. */
  readonly open: Set<() => Promise<unknown>>;
  /** Absent in a client that the program has made itself. */
  budget?: ConnectionBudget;
  /** The client's option. */
  waitUntil?: ((promise: Promise<unknown>) => void) | undefined;
  /** True in a client with `addresses`, whose sessions depend on no agent. */
  failsOver?: boolean;
  /** True once the servers have granted a session, which shows that they know the agent's node. */
  hadSession?: boolean;
}

const all = new WeakMap<SessionArea, Waits>();

/** Returns the same object for the same client. */
export function waitsOf(sessions: SessionArea): Waits {
  const waits = all.get(sessions) ?? { open: new Set() };
  all.set(sessions, waits);
  return waits;
}

/** Ends a client's present waits. Locks that are held stay held. It never rejects. */
export function closeWaits(sessions: SessionArea): Promise<unknown> {
  return Promise.allSettled([...waitsOf(sessions).open].map((close) => close()));
}
