// Behind a load balancer or after a failover, a stale read may reach a server that knows less than the last one. Its
// index is then lower. But so is the index after a restore or a rebuild, and those must get through.
import type { Uint64 } from "../../types/records.ts";
import { CUT_OFF_MS } from "../retries-and-timeouts.ts";
import type { ReadMeta } from "../transport.ts";

/** True if the answer is lower than one that was current `ageMs` ago, and its server was cut off before that. */
export const isOutdated = (answer: ReadMeta, index: Uint64, ageMs: number): boolean =>
  answer.index < index && answer.lastContactMs > Math.max(ageMs, CUT_OFF_MS);

/**
 * The answers that were read again from the leader, because a stale read gave a lower index. A watch need not start
 * over if such an answer's index has gone back.
 */
export const rereads: WeakSet<ReadMeta> = /* @__PURE__ */ new WeakSet();
