// The lock that keeps two runs of `apply` apart. All stacks share it, because two of them may want the same record.
import { CliError } from "../../cli/cli-error.ts";
import type { WireKeyValue } from "../../client/kv/requests.ts";
import { ClientError, type Transport } from "../../client/transport.ts";
import { type RecordBody, RESERVED_PREFIX } from "./types.ts";

/** The key. */
export const LOCK_KEY: string = `${RESERVED_PREFIX}lock`;
/**
 * The TTL of the lock's session. After `apply` is killed, the next run waits this long, or with Consul up to twice as
 * long.
 */
const TTL = "15s";
const RENEW_MS = 3000;
const RETRY_MS = 250;

/** The time, as a run sees it. */
export interface RunClock {
  now(): number;
  sleep(ms: number): Promise<void>;
}

/**
 * The lock of one run, held by a session. No timer renews it, because a rehearsal may keep the thread busy. The work
 * itself calls `keep`.
 */
export class RunLock {
  readonly #api: Transport;
  readonly #clock: RunClock;
  readonly #session: string;
  #renewedMs: number;

  private constructor(api: Transport, clock: RunClock, session: string, renewedMs: number) {
    this.#api = api;
    this.#clock = clock;
    this.#session = session;
    this.#renewedMs = renewedMs;
  }

  /** @param waiting called while another run has the lock. @throws CliError */
  static async take(api: Transport, clock: RunClock, waitMs: number, waiting: () => Promise<void>): Promise<RunLock> {
    const startMs = clock.now();
    const session = { Name: "proconsul apply", TTL, LockDelay: "1ms", Behavior: "delete" };
    const { ID } = await api.write<{ ID: string }>("PUT", "session/create", {}, {}, session).catch((error: unknown) => {
      if (!(error instanceof ClientError) || error.status !== 403) throw error;
      throw new CliError(
        'Nothing was written. For its lock, the token needs session write on the agent\'s node, as in session_prefix "".',
      );
    });
    const lock = new RunLock(api, clock, ID, startMs);
    try {
      while (!(await api.write<boolean>("PUT", `kv/${LOCK_KEY}`, {}, { acquire: ID }))) {
        if (clock.now() - startMs >= waitMs) throw await busy(api);
        await waiting();
        await clock.sleep(RETRY_MS);
        await lock.keep();
      }
      return lock;
    } catch (error) {
      await lock.release();
      throw error;
    }
  }

  /** An operation that fails its transaction unless the lock is held. */
  get guard(): RecordBody {
    return { KV: { Verb: "check-session", Key: LOCK_KEY, Session: this.#session } };
  }

  /** Afterwards the lock lasts for most of its TTL. @throws CliError if it is lost. */
  async keep(): Promise<void> {
    const nowMs = this.#clock.now();
    if (nowMs - this.#renewedMs < RENEW_MS) return;
    const { response } = await this.#api.ask({
      method: "PUT",
      path: `session/renew/${this.#session}`,
      outcomes: [404],
    });
    if (!response.ok) throw new CliError("this run has lost its lock");
    this.#renewedMs = nowMs;
  }

  /** Ends the session. If that fails, the lock is freed when the session's TTL runs out. */
  async release(): Promise<void> {
    await this.#api.write("PUT", `session/destroy/${this.#session}`).catch(() => {});
  }
}

async function busy(api: Transport): Promise<CliError> {
  const [holder] = (await api.read<WireKeyValue[]>(`kv/${LOCK_KEY}`, {}, {}, [])).value;
  const whose = holder?.Session ? ` (session ${holder.Session})` : "";
  return new CliError(
    `Nothing was written, because another apply is under way${whose}. Try again, or raise -lock-wait.`,
  );
}
