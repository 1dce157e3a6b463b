// What the commands share: the folder, the agent in memory, progress, and errors without secrets.
import { CliError, type Invocation } from "../../cli/command.ts";
import { errorText } from "../../cli/error-text.ts";
import { ClientError } from "../../client/transport.ts";
import { readFolder } from "./folder/read.ts";
import { isAclOff } from "./kinds/acl.ts";
import { FolderError } from "./plan.ts";
import type { StartAgent } from "./rehearsal.ts";
import { problemLines } from "./report/index.ts";
import { progressOf } from "./report/progress.ts";
import { masker } from "./secrets.ts";
import type { Tick } from "./state.ts";
import type { Stack } from "./types.ts";

/** One run of a command. */
export interface StackRun {
  readonly tick: Tick;
  readonly startAgent: StartAgent;
  /** Ends the line of progress, before other output. */
  pause(): void;
  /** From now on, errors hide this stack's secrets. */
  hideSecretsOf(stack: Stack): void;
}

/** Runs `work`, and words its errors. @throws CliError */
export function running(call: Invocation, work: (run: StackRun) => Promise<number>): Promise<number> {
  const { io } = call;
  const progress = progressOf(io);
  let mask = (text: string): string => text;
  const run: StackRun = {
    async tick(what, done, total) {
      if (interrupted.has(call)) throw new CliError("interrupted");
      progress.step(what, done, total);
    },
    async startAgent(datacenter) {
      if (io.memoryAgent === undefined)
        throw new CliError("This runtime cannot run the in-memory agent that a dry run needs.");
      return io.memoryAgent(datacenter);
    },
    pause: () => progress.end(),
    hideSecretsOf: ({ records }) => void (mask = masker(records, io.env)),
  };
  return work(run)
    .catch((error: unknown) => {
      throw new CliError(mask(textOf(error)), { cause: error });
    })
    .finally(run.pause);
}

const interrupted = new WeakSet<Invocation>();

/** While `work` runs, a first signal ends it at its next tick. A second one ends the process. */
export async function sparingly<T>(call: Invocation, work: () => Promise<T>): Promise<T> {
  const off = call.io.onSignal(() => {
    interrupted.add(call);
    off();
  });
  try {
    return await work();
  } finally {
    off();
  }
}

function textOf(error: unknown): string {
  if (error instanceof FolderError) return problemLines(error.problems).join("\n");
  if (isAclOff(error)) return "The stack has ACL records, but this datacenter has no ACLs. Move them to env/NAME/acl.";
  if (error instanceof CliError || error instanceof ClientError) return errorText(error);
  throw error;
}

/** Reads a folder, as `-env` and `-stack` say. @throws FolderError */
export async function stackIn({ io, flags }: Invocation, dir: string, isWithoutSecrets = false): Promise<Stack> {
  const options = {
    env: flags.string("env"),
    variables: isWithoutSecrets ? {} : io.env,
    allowsUnset: isWithoutSecrets,
  };
  const { stack, problems } = await readFolder(io, dir, options);
  if (problems.length > 0) throw new FolderError(problems);
  return { ...stack, name: flags.string("stack") || stack.name, isWithoutSecrets };
}
