// Judges invitations, by what the machines were told and by the tokens in the committed log.
import type { JoinReply } from "../../../src/features/init/joining/join-and-renew-calls.ts";
import type { StoredToken } from "../../../src/types/acl.ts";
import type { ShownInvitation } from "../../../src/types/invitation.ts";
import type { Committed, Reference } from "../check/reference.ts";
import type { Checker } from "../types.ts";
import type { World } from "../world.ts";
import type { Ending } from "./machine.ts";

const ONCE = "no use is spent twice";
const ENDED = "an ended invitation admits nobody";
const HONOURED = "a valid invitation is honoured";

/** An invitation that was handed out. */
export interface Issued {
  readonly id: string;
  readonly text: string;
  readonly uses: number;
  readonly expiresAtMs: number;
  /** Its deletion was acknowledged. */
  isWithdrawn: boolean;
  /** The secret of each agent token that it created, by node. */
  readonly tokens: Map<string, string>;
}

/** One run of `init -join`. */
export interface Attempt {
  readonly welcomed: (welcome: JoinReply) => void;
  ended(ending: Ending): void;
}

export class Ledger implements Checker {
  readonly name: string = ONCE;
  readonly #world: World;
  readonly #issued = new Map<string, Issued>();
  /** For each running attempt, the latest time that any server has believed. */
  readonly #latest = new Set<{ wallMs: number }>();
  #reference: Reference | null = null;

  constructor(world: World) {
    this.#world = world;
  }

  follow(reference: Reference): void {
    this.#reference = reference;
    reference.onCommitted((committed) => this.#committed(committed));
  }

  /** Records the reply to a request for an invitation. */
  issued(body: string): Issued {
    const { ID, Invitation, Uses, ExpirationTime } = JSON.parse(body) as ShownInvitation & { Invitation: string };
    const terms = { id: ID, text: Invitation, uses: Uses, expiresAtMs: Date.parse(ExpirationTime) };
    const issued = { ...terms, isWithdrawn: false, tokens: new Map<string, string>() };
    this.#issued.set(ID, issued);
    return issued;
  }

  attempt(node: string, issued: Issued): Attempt {
    const world = this.#world;
    const { id, isWithdrawn, tokens } = issued;
    const isRepeat = tokens.has(node);
    const latest = { wallMs: 0 };
    this.#latest.add(latest);
    return {
      welcomed: ({ tokens: { agent } }) => {
        world.fire(isRepeat ? "join-repeated" : "join-welcomed");
        if (isWithdrawn) world.found(ENDED, `${node} was welcomed with ${id}, which was deleted before`);
        if (agent !== tokens.get(node)) world.found(ONCE, `${node} got a token that ${id} did not create for it`);
      },
      ended: (ending) => {
        this.#latest.delete(latest);
        if (typeof ending === "string" || ending.code === "unreachable" || ending.message.includes("clock")) return;
        const why = this.#whyInvalid(node, issued, latest.wallMs);
        if (why === null) world.found(HONOURED, `${node} with ${id}: ${ending.message}`);
        else world.fire(`join-${why}`);
      },
    };
  }

  step(): void {
    for (const latest of this.#latest)
      for (const { kind, clock } of this.#world.touched)
        if (kind === "server") latest.wallMs = Math.max(latest.wallMs, clock.wall());
  }

  #whyInvalid(node: string, { id, uses, tokens, expiresAtMs }: Issued, latestMs: number): string | null {
    if (!this.#reference!.state.invitations().value.some(({ ID }) => ID === id)) return "deleted";
    if (latestMs >= expiresAtMs) return "expired";
    return tokens.size >= uses && !tokens.has(node) ? "used-up" : null;
  }

  /** Counts tokens, so that it does not depend on the store's own count of uses. */
  #committed({ command, changes }: Committed): void {
    const world = this.#world;
    for (const { table, before, after } of changes) {
      if (table !== "aclTokens" || before !== null) continue;
      const { Description, SecretID } = after as StoredToken;
      const [, node = "", id = ""] = /^Agent token of node "(.*)", from invitation (.*)$/.exec(Description) ?? [];
      const issued = this.#issued.get(id);
      if (issued === undefined) continue;
      if (issued.tokens.has(node)) world.found(ONCE, `${node} has spent a second use of ${id}`);
      issued.tokens.set(node, SecretID);
      if (issued.tokens.size > issued.uses)
        world.found(ONCE, `${id} has ${issued.uses} uses, and admitted ${[...issued.tokens.keys()].join(", ")}`);
      if (command?.type === "invitation.use" && command.nowMs >= issued.expiresAtMs)
        world.found(ENDED, `${node} was admitted ${command.nowMs - issued.expiresAtMs} ms after ${id} expired`);
    }
  }
}
