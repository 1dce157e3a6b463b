// Compares what the applications were told with what the log has committed.
import { text } from "../../../src/util/bytes.ts";
import type { Reference } from "../check/reference.ts";
import type { World } from "../world.ts";

/** Each call adds 1 to a key here, so different calls look alike. */
export const COUNTERS = "once/counter/";
/** Each call adds its own number to this key, so the log shows which call wrote. */
export const SUM = "once/sum";
/** Calls put their own numbers into keys here, and others take them. */
export const BOXES = "once/box/";

/** The calls that would have one effect, and how often the log has it. */
export interface Account {
  readonly effect: string;
  begun: number;
  succeeded: number;
  /** Calls that said that they had changed nothing. The rest are running, or ended as unknown. */
  undone: number;
  committed: number;
  /** The results in the log that no call has returned yet. */
  readonly unclaimed: Set<string>;
}

export class Ledger {
  readonly #world: World;
  readonly #accounts = new Map<string, Account>();

  constructor(world: World, reference: Reference) {
    this.#world = world;
    reference.onCommitted(({ changes }) => {
      for (const change of changes) {
        if (change.table !== "kv") continue;
        const { key } = change;
        const [before, after] = [change.before, change.after].map((row) => (row ? text(row.Value) : "")) as [
          string,
          string,
        ];
        if (key === SUM) this.#committed(`add ${Number(after) - Number(before)}`, after);
        else if (key.startsWith(COUNTERS)) this.#committed(`increment ${key}`, after);
        else if (key.startsWith(BOXES) && after === "") this.#committed(`take ${key}`, before);
        else if (key.startsWith(BOXES)) this.#committed(`put ${after}`, "true");
      }
    });
  }

  /** Notes the start of a call. If its outcome stays unknown, nothing more is noted. */
  begin(effect: string): Account {
    const account = this.#account(effect);
    account.begun += 1;
    return account;
  }

  succeeded(account: Account, result: string): void {
    account.succeeded += 1;
    if (!account.unclaimed.delete(result))
      this.#world.found(
        "each success has a write of its own",
        `"${account.effect}" returned ${result}, which the log lacks or another call got`,
      );
  }

  undone(account: Account): void {
    account.undone += 1;
    this.#check(account);
  }

  #committed(effect: string, result: string): void {
    const account = this.#account(effect);
    account.committed += 1;
    account.unclaimed.add(result);
    this.#check(account);
  }

  #check({ effect, begun, succeeded, undone, committed }: Account): void {
    if (committed <= begun - undone) return;
    this.#world.found(
      committed > begun ? "a call writes at most once" : "what was not done never happens",
      `"${effect}" is committed ${committed} times for ${begun} calls, of which ${succeeded} succeeded and ${undone} were not done`,
    );
  }

  #account(effect: string): Account {
    if (!this.#accounts.has(effect))
      this.#accounts.set(effect, { effect, begun: 0, succeeded: 0, undone: 0, committed: 0, unclaimed: new Set() });
    return this.#accounts.get(effect)!;
  }
}
