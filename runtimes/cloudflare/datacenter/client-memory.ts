// Limits the memory that watches and blocking queries take in a datacenter object. They get the part of the memory
// budget that the store's records leave free, and never cause a write to be refused. A new one that does not fit is
// refused instead. `bench/worker-watchers.ts` measures the sizes below.
import { ANONYMOUS_ACCESSOR_ID } from "../../../src/acl/builtin.ts";
import type { Agent } from "../../../src/agent/agent.ts";
import { reachOf } from "../../../src/endpoint/reach.ts";
import { codeHeader } from "../../../src/types/error.ts";
import { rightsOf } from "./token-rights.ts";
import { WaitingLists } from "./waiting-lists.ts";

const KIB = 1024;
/** A watch or a blocking query, together with its part in the Worker, which may share the isolate. */
export const WATCHER_BYTES: number = 20 * KIB;
/** Each further watch of one stream. */
const MEMBER_BYTES = 8 * KIB;
/** While a stream sends a large answer in several messages, it takes this many times the size of one message. */
export const STATE_COPIES = 10;
/** Clients have this part of the limit even if the records have filled it. */
const SHARE_MIN = 0.1;
/** What all callers without rights share. Each of their watchers also costs billed requests and rows. */
const UNAUTHORIZED_BYTES = 512 * KIB;

/** `public` is an anonymous caller with rights. A `denied` one has none, and `unknown` has an invalid token. */
export type CallerClass = "trusted" | "public" | "denied" | "unknown";

/** The memory that one socket or request takes, and the class of its caller. */
export interface MemoryShare {
  readonly standing: CallerClass;
  readonly bytes: number;
}

/** What a stream takes. */
export const streamBytes = ({ url }: Request): number =>
  WATCHER_BYTES + MEMBER_BYTES * Math.max(0, new URL(url).searchParams.getAll("of").length - 1);

/** Classifies a request by its token. With ACLs off, every caller is trusted. */
export async function callerClassOf(agent: Agent, token: string): Promise<CallerClass> {
  if (!agent.gate.isOn) return "trusted";
  const rights = await rightsOf(agent, token);
  if (rights === null) return "unknown";
  if (token !== "" && rights.accessorId !== ANONYMOUS_ACCESSOR_ID) return "trusted";
  return reachOf(rights).hasAny ? "public" : "denied";
}

/** Counts the memory that clients take in one running object, by class of caller. */
export class ClientMemory {
  readonly lists: WaitingLists = new WaitingLists();
  readonly #shares = new Map<object, MemoryShare>();
  readonly #used: Record<CallerClass, number> = { trusted: 0, public: 0, denied: 0, unknown: 0 };

  /** Sets what a socket or a request takes. Null ends that. */
  set(holder: object, share: MemoryShare | null): void {
    const before = this.#shares.get(holder);
    if (before !== undefined) this.#used[before.standing] -= before.bytes;
    if (share === null) return void this.#shares.delete(holder);
    this.#shares.set(holder, share);
    this.#used[share.standing] += share.bytes;
  }

  /** Whether there is room for this much more. */
  fits({ server: { memory, state } }: Agent, { standing, bytes }: MemoryShare): boolean {
    const { trusted, public: anonymous, denied, unknown } = this.#used;
    if (standing === "unknown" || standing === "denied") return denied + unknown + bytes <= UNAUTHORIZED_BYTES;
    const { limitBytes } = memory!;
    const max = Math.max(limitBytes * SHARE_MIN, limitBytes - state.held!.bytes);
    return trusted + anonymous + bytes <= max && (standing === "trusted" || anonymous + bytes <= max / 2);
  }

  /** The reply for a new client that does not fit, or null. */
  refusal(agent: Agent, share: MemoryShare): Response | null {
    if (this.fits(agent, share)) return null;
    if (share.standing === "denied")
      return new Response("Permission denied: send a token with rights\n", {
        status: 403,
        headers: codeHeader("permission-denied/right-missing"),
      });
    // Only the primary says that a token is unknown. A secondary may just have failed to reach the primary.
    if (share.standing === "unknown" && agent.server.federation.isPrimary)
      return new Response("ACL not found", { status: 403, headers: codeHeader("permission-denied/token-unknown") });
    const why = "The datacenter has no memory for another watcher: try again, watch less, or poll with ?stale\n";
    return new Response(why, { status: 429, headers: { "Retry-After": "10", ...codeHeader("rate-limited") } });
  }
}
