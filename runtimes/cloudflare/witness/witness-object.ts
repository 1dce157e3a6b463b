// The third voter of a two-server datacenter (src/server/witness/witness.ts), as a Durable Object named after the
// datacenter. It only answers the servers' calls and sleeps in between. It needs a timer only while it campaigns or
// hands over leadership.
import { Timers } from "../../../src/host/timers.ts";
import { Witness } from "../../../src/server/witness/witness.ts";
import { SqlBlobs } from "../storage/blobs.ts";
import { startRefusal } from "../failed-start.ts";
import { SqlLogStore } from "../storage/log-store.ts";
import type { ObjectState } from "../object-state.ts";
import { readCallBody } from "../datacenter/datacenter-calls.ts";
import { createTables, forgetAll, writeMeta } from "../storage/schema.ts";
import { addressOf } from "../datacenter/socket-request.ts";
import { witnessPathOf } from "../worker/witness-route.ts";

const TRAILING_ENTRIES = 1024;

/** The class to bind as `WITNESS`. */
export class WitnessObject {
  readonly #state: ObjectState;
  #starting: Promise<Witness> | null = null;
  #calls = 0;

  /** Must stay cheap: it runs on every wake-up. */
  constructor(state: ObjectState) {
    this.#state = state;
  }

  /** Handles a server's call, which the Worker has authenticated. */
  async fetch(request: Request): Promise<Response> {
    const { datacenter, path } = witnessPathOf(new URL(request.url).pathname) ?? { datacenter: "", path: "" };
    if (request.method === "DELETE" && path === "") return this.#forgotten();
    if (request.method !== "POST") return new Response(null, { status: 405, headers: { Allow: "POST, DELETE" } });
    const body = await readCallBody(request);
    if (body === null) return new Response(null, { status: 413 });
    const witness = await this.#started(datacenter).catch(startRefusal);
    if (witness instanceof Response) return witness;
    // Write on every call. Cloudflare then holds the reply until the write is durable, and drops the reply if this
    // instance has been replaced. Heartbeats would otherwise write nothing, yet the leader relies on their replies.
    this.#calls += 1;
    writeMeta(this.#state.storage.sql, "calls", this.#calls);
    const answer = await witness.handle(path, body, addressOf(request));
    return new Response(answer as Uint8Array<ArrayBuffer>, { headers: { "Content-Type": "application/octet-stream" } });
  }

  async #started(datacenter: string): Promise<Witness> {
    this.#starting ??= this.#start(datacenter).catch((error: unknown) => {
      this.#starting = null;
      throw error;
    });
    return this.#starting;
  }

  async #start(datacenter: string): Promise<Witness> {
    const { storage } = this.#state;
    createTables(storage.sql);
    let timer: ReturnType<typeof setTimeout> | undefined;
    const now = (): number => performance.now();
    const timers = new Timers({
      now,
      wakeAt(at) {
        clearTimeout(timer);
        if (at !== null) timer = setTimeout(() => timers.wake(), Math.max(0, Math.ceil(at - now())));
      },
    });
    return Witness.start({
      platform: {
        now,
        log: new SqlLogStore(storage),
        blobs: new SqlBlobs(storage),
        random: (length) => crypto.getRandomValues(new Uint8Array(length)),
      },
      timers,
      datacenter,
      trailingEntries: TRAILING_ENTRIES,
      forget: () => this.#forget(),
      log(level, message, fields = {}) {
        if (level === "warn" || level === "error") console.log(`[${level.toUpperCase()}] witness: ${message}`, fields);
      },
      failed: (error) => {
        console.log(`[ERROR] witness: restarting after a fatal error: ${String(error)}`);
        this.#state.abort(String(error));
      },
    });
  }

  async #forget(): Promise<void> {
    const witness = await this.#starting?.catch(() => null);
    witness?.stop();
    forgetAll(this.#state.storage);
    this.#starting = null;
  }

  async #forgotten(): Promise<Response> {
    createTables(this.#state.storage.sql);
    await this.#forget();
    return new Response("forgotten: the next servers to call will get a new witness\n");
  }
}
