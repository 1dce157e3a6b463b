// Deduplicates forwarded commands. A runtime's fetch resends a request when its keep-alive connection is dead, and a
// network may duplicate a packet. A repeated `PUT` could then undo another client's write. So each forwarded command
// carries the sending process's id and a sequence number. The leader remembers the outcome for a while, even a refusal,
// and returns it for duplicates. A leader change or restart loses those outcomes, so each write also has a write ID
// that stays the same across retries and hops and is stored in the log (state/applied-writes.ts).
import { sha256 } from "@noble/hashes/sha2.js";
import type { WriteId } from "../../state/command.ts";
import { OperationalError } from "../../types/error.ts";
import { utf8 } from "../../util/bytes.ts";

/** How long an outcome is remembered. Much longer than its sender waits. */
const KEPT_MS = 60_000;
/** The maximum number of remembered outcomes. The oldest is evicted first. */
const KEPT_MAX = 32_768;
/** The maximum number of processes whose highest evicted number is tracked. Every client agent is one. */
const PROCESSES_MAX = 16_384;
const BOOT_ID_BYTES = 12;
/** A write ID uses only a prefix of the boot ID, because it takes space in every log entry. */
const SENDER_BYTES = 9;
const SENDER_LENGTH = 12;

/** Identifies a command by the sender's boot ID and a sequence number. */
export type RequestId = readonly [bootId: string, number: number];

/** Assigns ids to the commands that this process sends, and to the writes that originate here. */
export class RequestIds {
  readonly #bootId: string;
  readonly #sender: string;
  #number = 0;
  /** The numbers of pending writes, a lower bound for them, and the last number assigned. */
  readonly #open = new Set<number>();
  #firstOpen = 1;
  #lastWrite = 0;

  /** @param random the platform's random source. The boot ID must be unique across all runs of all agents. */
  constructor(random: (length: number) => Uint8Array) {
    const bootId = random(BOOT_ID_BYTES);
    this.#bootId = bootId.toHex();
    this.#sender = bootId.subarray(0, SENDER_BYTES).toBase64();
  }

  /** Separate ids for calls to client agents. With the boot ID, they could use up this process's write IDs. */
  forMembers(): RequestIds {
    return new RequestIds((length) => sha256(utf8(this.#bootId)).subarray(0, length));
  }

  next(): RequestId {
    this.#number += 1;
    return [this.#bootId, this.#number];
  }

  /** Creates a write ID. Use it for every attempt, then call `writeEnded`. */
  nextWriteId(): WriteId {
    this.#lastWrite += 1;
    this.#open.add(this.#lastWrite);
    return [this.#sender, this.#lastWrite, this.#lastWrite - this.#firstOpen];
  }

  /** Marks a write as no longer pending, so that a late copy is not applied. */
  writeEnded([, number]: WriteId): void {
    this.#open.delete(number);
    while (this.#firstOpen <= this.#lastWrite && !this.#open.has(this.#firstOpen)) this.#firstOpen += 1;
  }
}

/** True if an untrusted value is a valid request id. */
export function isRequestId(value: unknown): value is RequestId {
  return (
    Array.isArray(value) &&
    value.length === 2 &&
    typeof value[0] === "string" &&
    value[0].length === 2 * BOOT_ID_BYTES &&
    Number.isSafeInteger(value[1])
  );
}

/** True if an untrusted value is a valid write ID. */
export function isWriteId(value: unknown): value is WriteId {
  if (!Array.isArray(value) || value.length !== 3) return false;
  const [sender, number, behind] = value as unknown[];
  return (
    typeof sender === "string" &&
    sender.length === SENDER_LENGTH &&
    Number.isSafeInteger(number) &&
    Number.isSafeInteger(behind) &&
    (behind as number) >= 0 &&
    (behind as number) < (number as number)
  );
}

interface Outcome {
  readonly key: string;
  readonly bootId: string;
  readonly number: number;
  readonly caller: string;
  /** Infinity while the command is running. */
  endedMs: number;
  readonly answer: Promise<unknown>;
}

/** The outcomes of recent commands. */
export class RequestOutcomes {
  readonly #now: () => number;
  readonly #kept = new Map<string, Outcome>();
  /** The outcomes in arrival order, from `#first` on. A Map is slow to iterate after many deletions at its front. */
  #order: Outcome[] = [];
  #first = 0;
  /** The highest evicted number for each process. */
  readonly #forgotten = new Map<string, number>();
  /** The number of duplicates received. */
  repeated = 0;

  /** @param now monotonic milliseconds. */
  constructor(now: () => number) {
    this.#now = now;
  }

  get size(): number {
    return this.#kept.size;
  }

  /**
   * Runs `act` once per id, and returns the same outcome for duplicates.
   * @param caller a digest of the call's credentials. A duplicate is not authorized again, so it must have the same.
   * @param mayBeLate it is a large write with a write ID. Later calls may long have overtaken it, and the log
   * recognizes a duplicate.
   * @throws OperationalError if the outcome may already have been evicted.
   */
  once<T>([bootId, number]: RequestId, act: () => T | Promise<T>, caller: string = "", mayBeLate = false): Promise<T> {
    this.#forget();
    const key = `${bootId} ${number}`;
    const known = this.#kept.get(key);
    if (known !== undefined) {
      if (known.caller !== caller)
        return Promise.reject(new OperationalError("invalid-request", "the call id belongs to another call"));
      this.repeated += 1;
      return known.answer as Promise<T>;
    }
    // Numbers arrive roughly in order, so one this late is a duplicate or was abandoned by its sender.
    if (!mayBeLate && number <= (this.#forgotten.get(bootId) ?? 0))
      return Promise.reject(
        new OperationalError("outcome-unknown", "a request arrived too late to determine its outcome"),
      );
    const answer = attempt(act);
    const outcome: Outcome = { key, bootId, number, caller, endedMs: Number.POSITIVE_INFINITY, answer };
    this.#kept.set(key, outcome);
    this.#order.push(outcome);
    const ended = (): void => {
      outcome.endedMs = this.#now();
    };
    answer.then(ended, ended);
    return answer;
  }

  #forget(): void {
    const before = this.#now() - KEPT_MS;
    for (; this.#first < this.#order.length; this.#first += 1) {
      const { key, bootId, number, endedMs } = this.#order[this.#first] as Outcome;
      if (endedMs > before && this.#kept.size < KEPT_MAX) break;
      this.#kept.delete(key);
      const forgotten = Math.max(number, this.#forgotten.get(bootId) ?? 0);
      this.#forgotten.delete(bootId);
      this.#forgotten.set(bootId, forgotten);
    }
    if (this.#first > KEPT_MAX / 8) {
      this.#order = this.#order.slice(this.#first);
      this.#first = 0;
    }
    while (this.#forgotten.size > PROCESSES_MAX) this.#forgotten.delete(this.#forgotten.keys().next().value as string);
  }
}

async function attempt<T>(act: () => T | Promise<T>): Promise<T> {
  return act();
}
