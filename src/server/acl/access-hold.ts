// Makes changes to access (tokens, policies and the like) wait during a restore. A restore may copy the present tokens
// into the snapshot, so that they go on working. A token that is deleted after that copy was made would otherwise
// return.
import type { CommandResult } from "../../state/command.ts";

type Outcome = CommandResult | Promise<CommandResult>;

/** True for the commands that write one of `ACCESS_TABLES`. */
export const changesAccess = (type: string): boolean =>
  type.startsWith("acl.") || type.startsWith("invitation.") || type.startsWith("setup.");

/** The hold of one server. */
export class AccessHold {
  readonly #proposed = new Set<Promise<unknown>>();
  #held: Promise<void> | null = null;
  #release = (): void => {};

  /** Proposes a change now, or once the hold has ended. */
  admit(propose: () => Outcome): Outcome {
    if (this.#held !== null) return this.#held.then(() => this.admit(propose));
    const outcome = propose();
    if (outcome instanceof Promise) {
      const forget = (): void => void this.#proposed.delete(outcome);
      this.#proposed.add(outcome);
      outcome.then(forget, forget);
    }
    return outcome;
  }

  /** Resolves when every earlier change has been applied or has failed. */
  async begin(): Promise<void> {
    this.#held ??= new Promise((resolve) => (this.#release = resolve));
    await Promise.allSettled(this.#proposed);
  }

  end(): void {
    this.#held = null;
    this.#release();
  }
}
