// The real witness on a simulated Durable Object. Writes appear to complete immediately, but replies are held until
// they are durable. If a write fails, the object is restarted.
import type { LogBatch, LogStore, Platform } from "../../src/platform.ts";
import type { Timers } from "../../src/host/timers.ts";
import { encode } from "../../src/codec/value.ts";
import { Witness } from "../../src/server/witness/witness.ts";

/** The witness's dependencies and settings. */
export interface SimWitnessOptions {
  readonly id: string;
  readonly datacenter: string;
  readonly trailingEntries: number;
  readonly platform: Pick<Platform, "now" | "log" | "blobs" | "random">;
  readonly timers: Timers;
  /** Called when this instance has failed. */
  failed(error: unknown): void;
}

/** One instance of the witness. */
export class SimWitness {
  readonly witness: Witness;
  readonly #gate: Gate;

  static async start(options: SimWitnessOptions): Promise<SimWitness> {
    const { id, platform, failed } = options;
    // The simulation assigns the id, so that checkers can identify the witness.
    if ((await platform.blobs.read("witness")) === null)
      await platform.blobs.write("witness", encode({ id, cluster: "" }));
    const gate = new Gate(platform.log, failed);
    const witness = await Witness.start({
      ...options,
      platform: {
        now: () => platform.now(),
        random: (length) => platform.random(length),
        blobs: platform.blobs,
        log: gate,
      },
      forget: () => Promise.reject(new Error("nothing makes a simulated group go on without its witness")),
      log: () => {},
    });
    return new SimWitness(witness, gate);
  }

  private constructor(witness: Witness, gate: Gate) {
    this.witness = witness;
    this.#gate = gate;
  }

  async peer(path: string, bytes: Uint8Array, from: string): Promise<Uint8Array> {
    const answer = await this.witness.handle(path, bytes, from);
    await this.#gate.opened();
    return answer;
  }
}

class Gate implements LogStore {
  readonly #log: LogStore;
  readonly #failed: (error: unknown) => void;
  #written: Promise<void> = Promise.resolve();

  constructor(log: LogStore, failed: (error: unknown) => void) {
    this.#log = log;
    this.#failed = failed;
  }

  load(): ReturnType<LogStore["load"]> {
    return this.#log.load();
  }

  append({ entries, hardState }: LogBatch): void {
    this.#follow(this.#log.append({ entries, hardState }));
  }

  compact(index: number, term: number): void {
    this.#follow(this.#log.compact(index, term));
  }

  reset(index: number, term: number): void {
    this.#follow(this.#log.reset(index, term));
  }

  close(): Promise<void> {
    return this.#log.close();
  }

  #follow(writing: void | Promise<void>): void {
    const before = this.#written;
    this.#written = Promise.resolve(writing).then(
      () => before,
      (error: unknown) => {
        this.#failed(error);
        // Block all further replies.
        return new Promise<void>(() => {});
      },
    );
  }

  /** Resolves when all writes so far are durable. */
  opened(): Promise<void> {
    return this.#written;
  }
}
