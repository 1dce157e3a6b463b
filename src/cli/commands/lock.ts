// `lock`: runs a program while holding a lock or a semaphore slot. See client/locks/lock.ts for the algorithm.
import type { CommandClient } from "../../client/command-client.ts";
import { checkedPrefix } from "../../client/kv/prefix.ts";
import type { Lock, LockOptions } from "../../client/locks/lock.ts";
import { acquireLock } from "../../client/locks/lock.ts";
import { acquireSemaphore } from "../../client/locks/semaphore.ts";
import { nsPerMs } from "../../util/duration.ts";
import { childEnv, commandLine, FATAL_SIGNALS, KILL_AFTER_MS, stopChild } from "../child-process.ts";
import type { CliCommand, Invocation } from "../command.ts";
import { CliError, UsageError } from "../command.ts";
import { attempt } from "../error-text.ts";

/** The exit code with -child-exit-code if the program failed or was killed. */
const CHILD_FAILED = 2;

export const lock: CliCommand = {
  name: "lock",
  synopsis: "Runs a program while holding a lock",
  operands: "[options] PREFIX COMMAND [ARGS...]",
  help: `Waits for the lock at PREFIX, runs the command, and releases the lock when
it ends. If the lock is lost or a signal comes before that, the command and
all that it has started get SIGTERM and, five seconds later, SIGKILL. The
command sees CONSUL_LOCK_HELD=true.

    $ proconsul lock jobs/nightly ./nightly.sh

With -n greater than 1, up to that many may run at a time; all must give
the same number.`,
  flags: [
    {
      name: "child-exit-code",
      type: "bool",
      usage: "Exit with 2 if the command fails. Otherwise its exit code is ignored.",
    },
    {
      name: "monitor-retry",
      type: "int",
      placeholder: "int",
      usage: "Number of retries, one second apart, before the lock is considered lost. 0 for none. The default is 3.",
    },
    { name: "n", type: "int", placeholder: "int", usage: "Maximum number of lock holders. The default is 1." },
    { name: "name", type: "string", usage: "Name of the session." },
    { name: "pass-stdin", type: "bool", usage: "Pass standard input to the command." },
    { name: "shell", type: "bool", usage: "Run the command through a shell. The default is true." },
    { name: "timeout", type: "duration", placeholder: "duration", usage: "The same as -try." },
    {
      name: "try",
      type: "duration",
      placeholder: "duration",
      usage: "How long to wait for the lock. The default is no limit.",
    },
    { name: "verbose", type: "bool", usage: "Print progress messages." },
  ],
  http: "datacenter",
  passthrough: true,
  async run(call) {
    const { flags, args, io } = call;
    if (args.length < 2) throw new UsageError("Key prefix and child command must be specified");
    const limit = flags.number("n", 1);
    const tryNs = flags.number("try", flags.number("timeout"));
    const retries = flags.number("monitor-retry", 3);
    if (limit <= 0) throw new UsageError("Lock holder limit must be positive");
    if (tryNs < 0) throw new UsageError("Timeout must be positive");
    if (retries < 0) throw new UsageError("Number for 'monitor-retry' must be >= 0");
    const [prefix, ...words] = args as [string, ...string[]];
    checkedPrefix(prefix);
    const client = await call.client();
    return untilSignal(call, async (signal) => {
      const held = await acquire(client, prefix.replace(/^\/+/, ""), limit, {
        sessionName: flags.string("name") || `Consul lock for '${words.join(" ")}' at '${prefix}'`,
        ...(tryNs > 0 ? { tryForMs: tryNs / nsPerMs } : {}),
        monitorRetries: retries,
        monitorRetryMs: 1_000,
        // As in Consul, an error from the agent ends the attempt to get the lock, instead of being retried.
        onError(error) {
          throw error;
        },
        signal,
        sleep: (ms, aborted) => io.sleep(ms, aborted),
        now: () => io.now(),
        say: (text) => call.printVerbose(text),
      });
      if (held === null) {
        const why = tryNs > 0 ? "Shutdown triggered or timeout" : "Shutdown triggered";
        throw new CliError(`${why} during lock acquisition`);
      }
      let code: number | null = null;
      try {
        code = await runChild(call, words, held, signal);
      } finally {
        await giveBack(call, held);
      }
      return code !== 0 && flags.bool("child-exit-code") ? CHILD_FAILED : 0;
    });
  },
};

/**
 * Runs `act` with a signal that aborts when this process gets a fatal signal, or the shell that started it ends. `act`
 * can then stop the child, which would otherwise run on without the lock.
 */
async function untilSignal({ io }: Invocation, act: (signal: AbortSignal) => Promise<number>): Promise<number> {
  const stop = new AbortController();
  const offShell = (await io.supervisor?.())?.whenShellEnds(() => stop.abort());
  const off = io.onSignal(() => stop.abort(), FATAL_SIGNALS);
  try {
    return await act(stop.signal);
  } finally {
    off();
    offShell?.();
  }
}

async function acquire(
  client: CommandClient,
  prefix: string,
  limit: number,
  options: LockOptions & { say(text: string): void },
): Promise<Lock | null> {
  const key = `${prefix.replace(/\/+$/, "")}/.lock`;
  options.say(
    `Setting up ${limit === 1 ? "lock" : `semaphore (limit ${limit})`} at path: ${limit === 1 ? key : prefix}`,
  );
  options.say("Attempting lock acquisition");
  return attempt("Lock acquisition failed", () =>
    limit === 1 ? acquireLock(client, key, options) : acquireSemaphore(client, prefix, limit, options),
  );
}

/** Returns the child's exit code, or null if it was killed. */
async function runChild(
  call: Invocation,
  words: readonly string[],
  held: Lock,
  stop: AbortSignal,
): Promise<number | null> {
  const { flags, io } = call;
  call.printVerbose(`Starting handler '${words.join(" ")}'`);
  const child = await io.spawn(commandLine(io, words, flags.bool("shell", true)), {
    env: childEnv(io, { CONSUL_LOCK_HELD: "true" }),
    stdin: flags.bool("pass-stdin") ? "inherit" : "none",
  });
  const over = AbortSignal.any([held.lost, stop]);
  try {
    const early = await Promise.race([child.exit, aborted(over)]);
    // A command that exits by itself may leave a daemon on purpose, which is spared. But if a signal has killed the
    // shell, its job would run on without the lock, so that job is stopped.
    if (over.aborted || (early?.code === null && child.running().length > 0)) {
      call.warn(`${stop.aborted ? "Shutdown triggered" : over.aborted ? "Lock lost" : "Handler died"}, killing child`);
      await stopChild(io, child, "SIGTERM", KILL_AFTER_MS, () =>
        call.warn("Child did not end in 5 seconds, sending SIGKILL"),
      );
    }
    const { code, signal } = await child.exit;
    if (code !== 0)
      call.warn(`Error running handler: ${signal === null ? `exit status ${code}` : `signal: ${signal}`}`);
    return code;
  } catch (error) {
    throw new CliError(`Error executing handler: ${(error as Error).message}`, { cause: error });
  } finally {
    await child.release();
  }
}

function aborted(signal: AbortSignal): Promise<null> {
  return new Promise((resolve) => {
    if (signal.aborted) resolve(null);
    else signal.addEventListener("abort", () => resolve(null), { once: true });
  });
}

async function giveBack(call: Invocation, held: Lock): Promise<void> {
  await attempt("Lock release failed", () => held.release());
  const gone = await attempt("Lock cleanup failed", () => held.cleanUp());
  call.printVerbose(gone ? "Cleanup succeeded" : "Cleanup aborted, lock in use");
}
