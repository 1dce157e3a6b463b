// Ends the wait of writes when the leader's log has stopped, as on a disk that hangs. Only the leader can tell that
// from a slow link or a long queue, so forwarding agents wait for its verdict. The entries stay in the log.
import type { Timer } from "../../host/timers.ts";
import type { Raft } from "../../raft/raft.ts";
import { OperationalError } from "../../types/error.ts";
import { InFlight } from "../../util/in-flight.ts";
import type { ServerOptions } from "../server-options.ts";

/**
 * The time between two checks for progress. Checks are counted instead of time, so that a pause of this process is not
 * taken for a stalled log.
 */
const CHECK_MS = 1000;
/** The log counts as stalled after this many checks without progress. */
const STALLED_CHECKS = 20;
/** A snapshot or large entries on their way to a server excuse the wait, unless it has been silent for this long. */
const SILENT_MS = 5000;

const STALLED = `the leader has committed nothing for ${(STALLED_CHECKS * CHECK_MS) / 1000} s`;
const ADVICE = 'a disk may be stalled, which "proconsul doctor" shows';

/** What the watchdog needs from its server. */
export interface WatchdogHost extends Pick<ServerOptions, "timers" | "client" | "log"> {
  consensus(): { readonly raft: Pick<Raft, "role" | "lastIndex" | "commitIndex" | "progress"> };
  addressOf(id: string): string | null;
}

/** Watches the writes for which a client waits. */
export class CommitWatchdog {
  readonly #host: WatchdogHost;
  /** A write stays here until its proposal ends, even if its client has got an error. */
  readonly #waiting = new InFlight<number, (error: unknown) => void>();
  #id = 0;
  #timer: Timer | null = null;
  /** It grows whenever a voter gets nearer to the next commit. */
  #position = 0;
  /** The checks since the last progress. */
  #checks = 0;

  constructor(host: WatchdogHost) {
    this.#host = host;
  }

  get isStalled(): boolean {
    return this.#checks >= STALLED_CHECKS;
  }

  /** @throws OperationalError while the log is stalled. More writes would only hold connections and memory. */
  admit(): void {
    if (this.isStalled)
      throw new OperationalError("refused", `${STALLED}: ${ADVICE}. Nothing was done, so you can repeat the write`);
  }

  /** Settles like the proposal, or rejects with `outcome-unknown` if the log stalls first. */
  watch<T>(proposal: T | Promise<T>): T | Promise<T> {
    if (!(proposal instanceof Promise)) return proposal;
    const id = ++this.#id;
    this.#timer ??= this.#host.timers.after(CHECK_MS, this.#check);
    return new Promise((resolve, reject) => {
      this.#waiting.set(id, reject);
      proposal.then(
        (result) => {
          this.#checks = 0;
          this.#ended(id);
          resolve(result);
        },
        (error: unknown) => {
          this.#ended(id);
          reject(error);
        },
      );
    });
  }

  #ended(id: number): void {
    this.#waiting.delete(id);
    if (this.#waiting.size > 0) return;
    this.#host.timers.cancel(this.#timer);
    this.#timer = null;
    this.#checks = 0;
  }

  readonly #check = (): void => {
    const { timers, log, consensus } = this.#host;
    const { role, lastIndex, commitIndex, progress } = consensus().raft;
    this.#timer = timers.after(CHECK_MS, this.#check);
    const voters = progress.filter(({ voter }) => voter);
    const position = voters.reduce((sum, { match }) => sum + Math.min(match, commitIndex + 1), commitIndex);
    if (position !== this.#position || role !== "leader" || lastIndex === commitIndex) this.#checks = 0;
    this.#position = position;
    if (voters.some((voter) => voter.match <= commitIndex && this.#isReceiving(voter))) return;
    if (++this.#checks !== STALLED_CHECKS) return;
    log("error", `${STALLED}, so writes fail until it does: ${ADVICE}`);
    const error = new OperationalError("outcome-unknown", `${STALLED}: ${ADVICE}. The write may still be applied`);
    for (const reject of this.#waiting.values()) reject(error);
  };

  /** Large entries or a snapshot are on their way to this server. Those calls end by themselves if they stop moving. */
  #isReceiving({ id, state }: Raft["progress"][number]): boolean {
    const { client, timers, addressOf } = this.#host;
    const { largeBytes, heardMs } = client.linkTo({ address: addressOf(id) ?? "" });
    return (largeBytes > 0 || state === "snapshot") && timers.now - heardMs < SILENT_MS;
  }
}
