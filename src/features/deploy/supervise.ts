// The life of a program under `run`: its start, the drain before a stop, and its end.
import { FATAL_SIGNALS, KILL_AFTER_MS, stopChild } from "../../cli/child-process.ts";
import type { ChildHandle, CliSignal, Supervisor } from "../../cli/io.ts";
import { either } from "../../client/clock.ts";
import { limited, type Means } from "./catalog.ts";
import { durationText } from "./flags.ts";
import type { Grace } from "./grace.ts";
import type { Presence } from "./presence.ts";

/** How long a dead agent may delay the exit. */
const LEAVE_MS = 1000;
/**
 * A signal to a process group may arrive twice, because a parent passes it on too. Within this time, the two count as
 * one.
 */
const ECHO_MS = 500;

/** The parts of one run. */
export interface Supervised {
  readonly presence: Presence;
  readonly supervisor: Supervisor;
  readonly deadlineMs: number;
  readonly killAfterMs: number | undefined;
  /** The signal on which the program stops. By default, it gets the one that started the drain. */
  readonly stopSignal: CliSignal | undefined;
  start(): Promise<ChildHandle>;
  grace(): Promise<Grace>;
  say(line: string): void;
}

/** How the first process has ended. */
interface Outcome {
  /** As a shell gives it: 128 plus a signal's number, or 126 or 127 with a `failure` to start. */
  readonly code: number;
  readonly cause: string;
  readonly failure?: string;
}

/** Runs the program until all of it has ended. @throws ClientError if it cannot be registered */
export async function supervise(means: Means, run: Supervised): Promise<Omit<Outcome, "cause">> {
  const { io } = means;
  const { presence, say } = run;
  // They abort at the first stop signal, at a second one during the drain, when the first process exits, and when all
  // of the program's processes have ended.
  const stop = new AbortController();
  const hurry = new AbortController();
  const exited = new AbortController();
  const ended = new AbortController();
  let program: ChildHandle | undefined;
  let isStopping = false;
  let last: { signal: CliSignal; atMs: number } | undefined;
  let passed: CliSignal | undefined;
  const heard = (signal: CliSignal): void => {
    if (signal !== "SIGTERM" && signal !== "SIGINT" && signal !== run.stopSignal)
      return program?.kill((passed = signal));
    if (last?.signal === signal && io.now() - last.atMs < ECHO_MS) return;
    last = { signal, atMs: io.now() };
    if (!stop.signal.aborted) stop.abort(signal);
    else if (isStopping) program!.killAll(run.stopSignal ?? signal);
    else hurry.abort();
  };
  const off = io.onSignal(heard, [...FATAL_SIGNALS, "SIGUSR1", "SIGWINCH", run.stopSignal ?? "SIGTERM"]);
  const offShell = run.supervisor.whenShellEnds(() => {
    if (stop.signal.aborted) return;
    say("the shell that waited for this command has ended, so the program is stopped");
    heard("SIGTERM");
  });
  try {
    await presence.prepare(stop.signal);
    if (stop.signal.aborted) return await leave().then(() => ({ code: stop.signal.reason === "SIGINT" ? 130 : 143 }));
    program = await run.start();
    const outcome = outcomeOf(program).finally(() => exited.abort());
    await presence.keep(either(stop.signal, exited.signal));
    if (stop.signal.aborted) {
      void program.ended().then(() => ended.abort());
      if (presence.wasOffered && !ended.signal.aborted) await drain(means, run, either(hurry.signal, ended.signal));
      // The program may take long to end, and its instance must not wait for that.
      if (!ended.signal.aborted) await Promise.all([presence.leave(ended.signal), stopAll(program, run.killAfterMs)]);
      await leave();
    } else {
      const { code, cause } = await outcome;
      if (passed === "SIGQUIT") say("the program has ended after SIGQUIT. To drain first, add -stop-signal=SIGQUIT");
      await Promise.all([leave(code === 0 ? undefined : cause), stopLeftovers(program, cause)]);
    }
    return await outcome;
  } finally {
    await program?.release();
    offShell();
    off();
  }

  function stopAll(child: ChildHandle, killAfterMs: number | undefined): Promise<void> {
    isStopping = true;
    const signal = run.stopSignal ?? (stop.signal.reason as CliSignal | undefined) ?? "SIGTERM";
    return stopChild(io, child, signal, killAfterMs, () =>
      say(`the program has not ended within ${durationText(killAfterMs!)}, so it gets SIGKILL`),
    );
  }

  /**
   * Stops the processes that the program has left behind, which would keep the port from a successor. Nobody has asked
   * for this stop, so no supervisor's timeout runs, and SIGKILL always follows after a limit.
   */
  async function stopLeftovers(child: ChildHandle, cause: string): Promise<void> {
    const names = child.running();
    if (names.length === 0) return;
    say(`the program ${cause}, so what it left is stopped: ${names.join(", ")}. A server must run in the foreground`);
    await stopAll(child, run.killAfterMs ?? KILL_AFTER_MS);
  }

  /** @param crash keeps the instance, as critical with this cause */
  async function leave(crash?: string): Promise<void> {
    const isTold = await limited(io, LEAVE_MS, null, (signal) =>
      crash === undefined ? presence.leave(signal) : presence.fail(crash, signal),
    ).catch(() => false);
    if (isTold) return;
    const what = crash === undefined ? "deregister" : "report the end of";
    say(`could not ${what} ${presence.id}. Without heartbeats, it expires by itself`);
  }
}

function outcomeOf(program: ChildHandle): Promise<Outcome> {
  return program.exit.then(
    ({ code, signal, signalNumber = 0 }) =>
      code === null
        ? { code: 128 + signalNumber, cause: `was ended by ${signal}` }
        : { code, cause: `exited with code ${code}` },
    (error: Error) => {
      const { code, message } = error.cause as { code?: string; message: string };
      const isMissing = code === "ENOENT";
      const other = code === "EACCES" ? "it is not executable" : message;
      const failure = isMissing ? "there is no such program. Check its path, and PATH" : other;
      return { code: isMissing ? 127 : 126, cause: `could not start: ${failure}`, failure };
    },
  );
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
    // If the instance could not be taken out of discovery, callers are served until the deadline ends this wait.
    await io.sleep(isGone ? Math.max(0, goneAt + grace.ms - io.now()) : 2 * deadlineMs, signal);
  }).catch(() => {
    if (!cut.aborted)
      say(`the deadline of ${durationText(deadlineMs)} has passed, so callers may still use ${presence.id}`);
  });
}
