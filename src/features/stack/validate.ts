// `validate` of a folder of settings. It needs no server: the folder is rehearsed in an empty datacenter.
import { count } from "../../causes/words.ts";
import type { Invocation } from "../../cli/command.ts";
import { NOT_SHOWN } from "./folder/problems.ts";
import { environmentsOf, isStackFolder, readFolder } from "./folder/read.ts";
import { carryOut } from "./order.ts";
import { FolderError } from "./plan.ts";
import { isRehearsed } from "./rehearsal.ts";
import { problemLines } from "./report/index.ts";
import { type StackRun, running } from "./run.ts";
import { idOf, type FileProblem, type WantedRecord } from "./types.ts";
import { unaskable } from "./unaskable.ts";

/** Returns the exit code, or null if `dir` is not such a folder. @throws CliError that lists every problem */
export async function validateFolder(call: Invocation, dir: string): Promise<number | null> {
  const { io, flags } = call;
  if (!flags.has("env") && !(await isStackFolder(io, dir))) return null;
  return running(call, async (run) => {
    const named = flags.has("env") ? [flags.string("env")] : await environmentsOf(io, dir);
    const problems = new Map<string, FileProblem>();
    const lines = [] as string[];
    const warnings = new Set<string>();
    for (const env of named.length > 0 ? named : [""]) {
      const read = await readFolder(io, dir, { env, variables: {}, allowsUnset: true });
      // Without a broken file, others that rely on it would fail too.
      const found = read.problems.length > 0 ? read.problems : await refusalsOf(read.stack.records, run);
      for (const warning of problemLines(read.stack.warnings ?? [])) warnings.add(warning);
      for (const problem of found) problems.set(JSON.stringify(problem), problem);
      lines.push(`${dir}${env && ` with -env ${env}`} is valid: ${count(read.stack.records.length, "record")}.`);
    }
    run.pause();
    for (const warning of warnings) call.warn(warning);
    if (problems.size > 0) throw new FolderError([...problems.values()]);
    if (!flags.bool("quiet")) for (const line of lines) call.printRow(line);
    return 0;
  });
}

async function refusalsOf(records: readonly WantedRecord[], { startAgent, tick }: StackRun): Promise<FileProblem[]> {
  const odd = unaskable(records);
  if (odd.length > 0) return odd;
  // Their secrets are not known here.
  const unknown = new Set(records.filter(({ secrets }) => secrets?.length).map(idOf));
  const isKnown = (each: WantedRecord): boolean =>
    !unknown.has(idOf(each)) && !unknown.has(`auth-method ${each.body["AuthMethod"]}`);
  const agent = await startAgent("dc1");
  try {
    const steps = records.filter((each) => isRehearsed(each) && isKnown(each));
    const { refused } = await carryOut(agent.transport, new Map(), steps, tick);
    const messageOf = (step: WantedRecord): string => (step.isOutside ? NOT_SHOWN : refused.get(step)!);
    return steps.flatMap((step) => (refused.has(step) ? { ...step.place, message: messageOf(step) } : []));
  } finally {
    await agent.close();
  }
}
