// The life of a program under `run`: its start, the drain before a stop, and its end.
import type { CliSignal, SupervisedProgram } from "../../cli/io.ts";
import { either } from "../../client/clock.ts";
import { limited, type Means } from "./catalog.ts";
import { durationText } from "./flags.ts";
import type { Grace } from "./grace.ts";
import type { Presence } from "./presence.ts";

/** How long a dead agent may delay the exit. */
const LEAVE_MS = 1000;
const SIGNAL_CODES = { SIGINT: 130, SIGTERM: 143 };

/** The parts of one run. */
export interface Supervised {
  readonly presence: Presence;
  readonly deadlineMs: number;
  readonly killAfterMs: number | undefined;
  start(): SupervisedProgram;
  grace(): Promise<Grace>;
  say(line: string): void;
}

/** Runs the program until it ends, and returns its exit code. @throws ClientError if it cannot be registered */
export async function supervise(means: Means, run: Supervised): Promise<{ code: number; failure?: string }> {
  const { io } = means;
  const { presence, say } = run;
  const stop = new AbortController();
  const hurry = new AbortController();
  const ended = new AbortController();
  let pass: ((signal: CliSignal) => void) | undefined;
  const off = io.onSignal((signal) => {
    // The supervisor passes it on.
    if (signal === "SIGHUP") return;
    if (pass !== undefined) pass(signal);
    else if (stop.signal.aborted) hurry.abort();
    else stop.abort(signal);
  });
  const stopSignal = (): keyof typeof SIGNAL_CODES => stop.signal.reason as keyof typeof SIGNAL_CODES;
  try {
    await presence.prepare(stop.signal);
    if (stop.signal.aborted) return await leave().then(() => ({ code: SIGNAL_CODES[stopSignal()] }));
    const program = run.start();
    const exit = program.exit.finally(() => ended.abort());
    await presence.keep(either(stop.signal, ended.signal));
    if (!ended.signal.aborted) {
      if (presence.wasOffered) await drain(means, run, either(hurry.signal, ended.signal));
      pass = (signal) => program.kill(signal);
      pass(stopSignal());
      // The program may take long to end, and its instance must not wait for that.
      await Promise.all([presence.leave(ended.signal), killLate(means, run, program, ended.signal)]);
    }
    const result = await exit;
    await leave();
    return result;
  } finally {
    off();
  }

  async function leave(): Promise<void> {
    const hasLeft = await limited(io, LEAVE_MS, null, (signal) => presence.leave(signal)).catch(() => false);
    if (!hasLeft) say(`could not deregister ${presence.id}. Without heartbeats, it expires by itself`);
  }
}

/** Leaves discovery and waits for the callers, until the deadline at most. */
async function drain({ io }: Means, run: Supervised, cut: AbortSignal): Promise<void> {
  const { presence, deadlineMs, say } = run;
  await limited(io, deadlineMs, cut, async (signal) => {
    const asked = run.grace();
    const hasLeft = await presence.leave(signal);
    const isGone =
      hasLeft &&
      (await presence.untilGone(signal).then(
        () => true,
        () => false,
      ));
    const goneAt = io.now();
    const grace = await asked;
    if (signal.aborted) return;
    if (isGone) say(`${presence.id} has left discovery. Waiting ${durationText(grace.ms)}, ${grace.reason}`);
    // Callers that cannot be told are served until the deadline ends this wait.
    await io.sleep(isGone ? Math.max(0, goneAt + grace.ms - io.now()) : 2 * deadlineMs, signal);
  }).catch(() => {
    if (!cut.aborted)
      say(`the deadline of ${durationText(deadlineMs)} has passed, so callers may still use ${presence.id}`);
  });
}

async function killLate({ io }: Means, run: Supervised, program: SupervisedProgram, ended: AbortSignal): Promise<void> {
  if (run.killAfterMs === undefined) return;
  await io.sleep(run.killAfterMs, ended);
  if (ended.aborted) return;
  run.say(`the program has not ended within ${durationText(run.killAfterMs)}, so it gets SIGKILL`);
  program.kill("SIGKILL");
}
