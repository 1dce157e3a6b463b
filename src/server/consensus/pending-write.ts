// A command that has been proposed and is waiting for its result.
import type { OperationalError } from "../../types/error.ts";
import type { Sample } from "../../util/metric-instruments.ts";
import type { PendingProposal } from "./consensus-host.ts";

/** A proposal with result `R`. It keeps the command `C`, so that the proposing server need not decode it. */
export class PendingWrite<C, R> implements PendingProposal {
  readonly data: Uint8Array;
  /** Null for a membership change. */
  readonly command: C | null;
  readonly startedMs: number;
  /** Records the time until the command is applied. */
  readonly sample: Sample | null;
  #state: "waiting" | "applied" | "failed" = "waiting";
  #result: R | undefined;
  #error: OperationalError | null = null;
  #resolve: ((result: R) => void) | null = null;
  #reject: ((error: OperationalError) => void) | null = null;

  constructor(data: Uint8Array, command: C | null, startedMs: number, sample: Sample | null) {
    this.data = data;
    this.command = command;
    this.startedMs = startedMs;
    this.sample = sample;
  }

  /** The command was applied. */
  settle(result: R): void {
    this.#state = "applied";
    this.#result = result;
    this.#resolve?.(result);
  }

  /** The command was not applied, or its outcome is unknown. */
  failed(error: OperationalError): void {
    this.#state = "failed";
    this.#error = error;
    this.#reject?.(error);
  }

  /** Returns the result directly if it is available, and otherwise a promise. */
  outcome(): R | Promise<R> {
    if (this.#state === "applied") return this.#result as R;
    if (this.#state === "failed") throw this.#error as OperationalError;
    return new Promise((resolve, reject) => {
      this.#resolve = resolve;
      this.#reject = reject;
    });
  }
}
