// The witness of two simulated servers: the product's own, on a machine that behaves like a Durable Object. What it writes counts as
// done at once, and no answer leaves before all of that is durable; when it cannot be, the object is ended and made anew.
import type { LogBatch, LogStore, Platform } from "../../src/platform.ts";
import type { Timers } from "../../src/host/timers.ts";
import { encode } from "../../src/codec/value.ts";
import { Witness } from "../../src/server/witness/witness.ts";

/** What it works with. */
export interface SimWitnessOptions {
  readonly id: string;
  readonly datacenter: string;
  readonly trailingEntries: number;
  readonly platform: Pick<Platform, "now" | "log" | "blobs" | "random">;
  readonly timers: Timers;
  /** This life is over. */
  failed(error: unknown): void;
}

/** One life of it. */
export class SimWitness {
  readonly witness: Witness;
  readonly #gate: Gate;

  static async start(options: SimWitnessOptions): Promise<SimWitness> {
    const { id, platform, failed } = options;
    // The simulation gives ids, so that its checkers know whose they are.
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
        // Nothing leaves any more.
        return new Promise<void>(() => {});
      },
    );
  }

  /** Everything written so far is durable. */
  opened(): Promise<void> {
    return this.#written;
  }
}
