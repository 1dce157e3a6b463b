// The time by which the journal ages. Deleting cannot be undone, so a wall clock that jumps ahead is believed only
// after it has held for a while. Until then the journal ages by the time that this process has measured itself.
import { text, utf8 } from "../../../util/bytes.ts";
import type { JournalHost } from "./host.ts";
import { type Segment, SEGMENT_PREFIX, SEGMENT_SHARE } from "./segment.ts";

const NAME = `${SEGMENT_PREFIX}clock`;
/** A step of up to this size is believed at once, so that a restart is no jump. */
const STEP_MS_MAX = 86_400_000;
/** After a long jump, this many of the newest files are kept whatever their age. */
const FLOOR_FILES = 8;

interface ClockState {
  believedMs: number;
  /** The first reading after a jump that is not believed yet, and the time that was measured since. */
  doubt: { wallMs: number; measuredMs: number } | null;
  floorUntilMs: number;
}

/** Decides which files are too old. */
export class JournalClock {
  readonly #host: JournalHost;
  readonly #holdMs: number;
  readonly #stepMs: number;
  #state: ClockState | null = null;
  /** What the next start would find. */
  #saved: Pick<ClockState, "believedMs" | "doubt"> = { believedMs: 0, doubt: null };
  #readAt = 0;
  #hasWarned = false;

  constructor(host: JournalHost) {
    this.#host = host;
    this.#holdMs = host.journal.keepMs * SEGMENT_SHARE;
    this.#stepMs = Math.min(STEP_MS_MAX, this.#holdMs);
  }

  /** Epoch milliseconds. It is never ahead of the wall clock, and is 0 before the first `read`. */
  get nowMs(): number {
    return this.#state?.believedMs ?? 0;
  }

  /** Takes a reading. @param chain newest first. */
  async read(chain: readonly Segment[]): Promise<void> {
    const { platform, journal, log } = this.#host;
    const state = (this.#state ??= await this.#load(chain));
    this.#advance(state, platform.wall(), platform.now());
    const { believedMs, doubt } = state;
    const isFar = platform.wall() - believedMs > journal.keepMs / 2;
    if (isFar && !this.#hasWarned)
      log("warn", "the clock is far ahead of the journal's last use, so old history is kept for now: check the clock", {
        lastUse: new Date(believedMs).toISOString(),
      });
    this.#hasWarned = isFar;
    const saved = this.#saved;
    if (Math.abs(believedMs - saved.believedMs) < this.#stepMs / 2 && doubt?.wallMs === saved.doubt?.wallMs) return;
    // A full disk must not keep files from being deleted. The next reading tries again.
    await platform.blobs.write(NAME, utf8(JSON.stringify(state))).then(
      () => (this.#saved = { believedMs, doubt }),
      () => {},
    );
  }

  /** How many files of a chain, newest first, are not too old. */
  countKept(chain: readonly Segment[]): number {
    const { platform, journal } = this.#host;
    const oldestMs = this.nowMs - journal.keepMs;
    const latestMs = platform.wall() + this.#stepMs;
    // A leader's clock may have been behind, so a file is not too old while an earlier one is not.
    const oldest = chain.findLastIndex(({ to }) => to.atMs >= oldestMs && to.atMs <= latestMs);
    const beyond = chain.findIndex(({ to }, at) => at > oldest && to.atMs < oldestMs);
    const floor = this.nowMs < (this.#state?.floorUntilMs ?? 0) ? FLOOR_FILES : 0;
    return beyond < 0 ? chain.length : Math.max(beyond, floor);
  }

  #advance(state: ClockState, wallMs: number, now: number): void {
    const { keepMs } = this.#host.journal;
    const measuredMs = now - this.#readAt;
    this.#readAt = now;
    state.believedMs += measuredMs;
    let doubt = state.doubt && { ...state.doubt, measuredMs: state.doubt.measuredMs + measuredMs };
    if (doubt !== null && wallMs < doubt.wallMs) doubt = null;
    if (doubt !== null && wallMs - doubt.wallMs >= this.#holdMs) {
      // Only the earlier reading is confirmed. This one may be another jump.
      const confirmedMs = doubt.wallMs + doubt.measuredMs;
      if (confirmedMs - state.believedMs > keepMs / 2) state.floorUntilMs = confirmedMs + keepMs;
      state.believedMs = confirmedMs;
      doubt = null;
    }
    const isBelieved = wallMs - state.believedMs <= this.#stepMs;
    if (isBelieved) state.believedMs = wallMs;
    state.doubt = isBelieved ? null : (doubt ?? { wallMs, measuredMs: 0 });
  }

  async #load(chain: readonly Segment[]): Promise<ClockState> {
    const { platform } = this.#host;
    // The newest file may have ended because of the jump, so its beginning counts.
    const state = parse(await platform.blobs.read(NAME)) ?? {
      believedMs: chain[0]?.from.atMs ?? platform.wall(),
      doubt: null,
      floorUntilMs: 0,
    };
    this.#saved = { ...state };
    this.#readAt = platform.now();
    return state;
  }
}

function parse(file: Uint8Array | null): ClockState | null {
  try {
    const state = JSON.parse(text(file ?? new Uint8Array(0))) as ClockState;
    return Number.isFinite(state.believedMs) ? state : null;
  } catch {
    return null;
  }
}
