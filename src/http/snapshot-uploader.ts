// Sends a snapshot to the leader in parts. `agent/actions/snapshot-upload.ts` is the other end.
import { snapshotUpload, type UploadResult, type UploadStep } from "../agent/actions/snapshot-upload.ts";
import { nextPartBytes, PART_BYTES_MIN } from "../rpc/link/part-size.ts";
import { type ErrorCode, OperationalError } from "../types/error.ts";
import { concat } from "../util/bytes.ts";
import { type Chunks, slicesOf } from "../util/chunks.ts";
import type { Context } from "./handler-context.ts";

/** Each agent on the way holds a part several times over. */
const PART_BYTES_MAX = 1024 * 1024;

const LOST: ReadonlySet<ErrorCode> = new Set(["unreachable", "no-leader", "datacenter-unreachable", "outcome-unknown"]);

type Settings = Pick<UploadStep, "access" | "isDryRun" | "isForced" | "isFile">;

/** One upload. Its methods throw OperationalError. */
export class SnapshotUploader {
  readonly #context: Context;
  readonly #settings: Settings;
  readonly #id: string;
  #offset = 0;
  #roundTripMs = 0;
  #isOpen = false;

  constructor(c: Context, settings: Settings) {
    this.#context = c;
    this.#settings = settings;
    this.#id = c.agent.platform.random(16).toHex();
  }

  /** Returns "unsupported" if the leader takes no parts. */
  async start(): Promise<UploadResult | "unsupported"> {
    const { timers } = this.#context.agent;
    const startedMs = timers.now;
    try {
      const result = await this.#send("start");
      this.#roundTripMs = timers.now - startedMs;
      this.#isOpen = true;
      return result;
    } catch (error) {
      if ((error as OperationalError).code === "unsupported") return "unsupported";
      throw error;
    }
  }

  /** Sends all bytes, and then has the leader restore them. */
  async restore(bytes: Chunks): Promise<UploadResult> {
    const { timers } = this.#context.agent;
    let part: Uint8Array[] = [];
    let heldBytes = 0;
    let partBytes = PART_BYTES_MIN;
    const flush = async (): Promise<void> => {
      const startedMs = timers.now;
      await this.#send(concat(part));
      partBytes = Math.min(PART_BYTES_MAX, nextPartBytes(heldBytes, timers.now - startedMs, this.#roundTripMs));
      this.#offset += heldBytes;
      [part, heldBytes] = [[], 0];
    };
    try {
      for await (const slice of slicesOf(bytes, PART_BYTES_MIN)) {
        part.push(slice);
        if ((heldBytes += slice.length) >= partBytes) await flush();
      }
      if (heldBytes > 0) await flush();
    } catch (error) {
      this.cancel();
      if (!(error instanceof OperationalError) || !LOST.has(error.code)) throw error;
      const message = `${error.message}. The upload to the leader broke off after ${this.#offset} bytes, so nothing was restored`;
      throw new OperationalError(error.code, message, { cause: error, subcode: error.subcode });
    }
    return this.#send(this.#settings.access === undefined ? "restore" : "restore-access");
  }

  /** If the call is lost, the upload expires. */
  cancel(): void {
    if (this.#isOpen) this.#send("cancel").catch(() => {});
    this.#isOpen = false;
  }

  async #send(step: UploadStep["step"]): Promise<UploadResult> {
    return this.#context.act(snapshotUpload, { id: this.#id, offset: this.#offset, step, ...this.#settings });
  }
}
