// `plan`, `apply` and `dump`. Not in Consul.
import { count } from "../../causes/words.ts";
import { CliError, type CliCommand, type Invocation, UsageError } from "../../cli/command.ts";
import { confirm, yesFlag } from "../../cli/confirm.ts";
import { attempt } from "../../cli/error-text.ts";
import type { CliIo } from "../../cli/io.ts";
import type { FlagSpec } from "../../config/flag-parser.ts";
import { utf8, uuid } from "../../util/bytes.ts";
import { quote } from "../../util/quote.ts";
import { apply } from "./apply.ts";
import { dumpOf } from "./dump.ts";
import { ID_FILE, idFileOf } from "./folder/marks.ts";
import { readFolder } from "./folder/read.ts";
import { filesOf } from "./folder/write.ts";
import { hasWork, makePlan, type Planned } from "./plan.ts";
import { report } from "./report/index.ts";
import { usesColour } from "./report/progress.ts";
import { running, sparingly, stackIn } from "./run.ts";
import { decodePlan, encodePlan, requireReviewed, reviewOf, type SavedPlan, withLinkedFiles } from "./saved-plan.ts";
import { masker } from "./secrets.ts";
import type { StackPlan, Stack, Waivers } from "./types.ts";

const FORMATS = ["text", "markdown", "json"] as const;
const LOCK_WAIT_MS = 60_000;
const HAS_CHANGES = 2;

const stackFlags: readonly FlagSpec[] = [
  { name: "env", type: "string", placeholder: "name", usage: "Also use the files in env/NAME." },
  { name: "stack", type: "string", placeholder: "name", usage: "The stack's name, instead of the folder's." },
  { name: "overwrite", type: "bool", usage: "Overwrite drift: the changes that were made by hand." },
  { name: "delete-all", type: "bool", usage: "Allow a plan that deletes everything that the stack owns." },
  { name: "switch-env", type: "bool", usage: "Allow another -env than the last apply had." },
  { name: "take-over", type: "bool", usage: "Take over the stack of this name, even if another folder applied it." },
];

const waiversOf = ({ flags }: Invocation, saved?: Waivers): Waivers => ({
  overwrite: flags.bool("overwrite") || !!saved?.overwrite,
  deleteAll: flags.bool("delete-all") || !!saved?.deleteAll,
  switchEnv: flags.bool("switch-env") || !!saved?.switchEnv,
  takeOver: flags.bool("take-over") || !!saved?.takeOver,
});

/**
 * Saves the stack's ID in a folder that has no git remote. If the folder cannot be written, the next run has to
 * recognize the stack by its records.
 */
async function saveId(call: Invocation, dir: string, id: string): Promise<void> {
  const path = `${dir}/${ID_FILE}`;
  await call.io.writeFile(path, utf8(idFileOf(id))).then(
    () => call.warn(`The folder has no git remote, so the stack's ID was saved in ${path}. Keep that file.`),
    () => call.warn(`The folder has no git remote. To tell it from others of its name, write ${id} into ${path}.`),
  );
}

/** The report escapes users' text itself, and may have colours. */
function show(io: CliIo, plan: StackPlan, stack: Stack, format: (typeof FORMATS)[number] = "text"): void {
  // A server's words in a note may quote a secret.
  const mask = masker(stack.records, io.env);
  const changes = plan.changes.map((change) => ({ ...change, notes: change.notes.map(mask) }));
  const shown = { ...plan, changes, notes: plan.notes.map(mask) };
  io.stdout(`${report(shown, { format, colour: format === "text" && usesColour(io) }).trimEnd()}\n`);
}

const planCommand: CliCommand = {
  name: "plan",
  synopsis: "Shows what applying a folder of settings would change",
  operands: "[options] DIR",
  help: `Compares the folder with the datacenter, and shows what would change and what
that would break. It writes nothing there. The exit code is 1 if "apply" would
stop. See docs/plan-apply.md.

    $ proconsul plan infra -env production`,
  http: "datacenter",
  flagsAnywhere: true,
  flags: [
    ...stackFlags,
    { name: "out", type: "string", placeholder: "file", usage: 'Save the plan, for "apply FILE".' },
    { name: "without-secrets", type: "bool", usage: "Read no from_env variable, and no key that has one." },
    { name: "format", type: "string", usage: '"text" (the default), "markdown" or "json".' },
    { name: "detailed-exitcode", type: "bool", usage: "Exit with 2 if there is something to change." },
  ],
  async run(call) {
    const dir = call.operand("DIR");
    const given = call.flags.string("format", "text");
    const format = FORMATS.find((each) => each === (given === "pretty" ? "text" : given));
    if (format === undefined) throw new UsageError(`Unknown format ${quote(given)}: use "text", "markdown" or "json"`);
    return running(call, async (run) => {
      const stack = await stackIn(call, dir, call.flags.bool("without-secrets"));
      const waivers = waiversOf(call);
      run.hideSecretsOf(stack);
      const planned = await makePlan({ ...run, api: (await call.client()).transport }, stack, waivers);
      run.pause();
      show(call.io, planned.plan, stack, format);
      if (planned.plan.stops.length > 0) return 1;
      const out = call.flags.string("out");
      if (out !== "") await call.writeFile(out, encodePlan({ stack, dir, waivers, review: reviewOf(planned) }), 0o600);
      const hasWrites = planned.plan.changes.some(({ action }) => action !== "keep");
      return call.flags.bool("detailed-exitcode") && hasWrites ? HAS_CHANGES : 0;
    });
  },
};

async function savedPlanAt(call: Invocation, path: string): Promise<SavedPlan | null> {
  if ((await call.io.stat(path))?.isDirectory !== false) return null;
  const saved = decodePlan(path, await call.readFile(path), call.io.env);
  for (const [flag, value] of Object.entries({ env: saved.stack.env, stack: saved.stack.name }))
    if (call.flags.has(flag) && call.flags.string(flag) !== value)
      throw new UsageError(`The saved plan was made with -${flag}=${quote(value)}`);
  return saved;
}

const applyCommand: CliCommand = {
  name: "apply",
  synopsis: "Makes a datacenter match a folder of settings (GitOps)",
  operands: "[options] DIR_OR_PLAN",
  help: `Shows the plan, asks, and writes it. It deletes only what this stack has
applied. If it is stopped, the same command finishes the work. A plan from
"plan -out" is applied without a question, and only if it is not stale.

    $ proconsul apply infra -env production`,
  http: "datacenter",
  flagsAnywhere: true,
  flags: [
    ...stackFlags,
    yesFlag,
    { name: "lock-wait", type: "duration", usage: "How long to wait for another apply. Default: 1m." },
  ],
  async run(call) {
    const { io, flags } = call;
    const path = call.operand("DIR_OR_PLAN");
    const saved = await savedPlanAt(call, path);
    return running(call, async (run) => {
      const spareId = uuid(io.random(16));
      const read = saved === null ? await stackIn(call, path) : await withLinkedFiles(saved, io, io.env);
      const dir = saved === null ? path : (saved.dir ?? "");
      const canMark = (await io.stat(dir))?.isDirectory && (await io.stat(`${dir}/${ID_FILE}`)) === null;
      const stack = canMark && read.marks ? { ...read, marks: { ...read.marks, spareId } } : read;
      run.hideSecretsOf(stack);
      const waivers = waiversOf(call, saved?.waivers);
      const lockWaitMs = flags.has("lock-wait") ? flags.number("lock-wait") / 1e6 : LOCK_WAIT_MS;
      const applier = { ...run, api: (await call.client()).transport, clock: io, lockWaitMs };
      let review = saved?.review;
      let isShown = false;
      const present = (planned: Planned): void => {
        run.pause();
        if (review !== undefined) requireReviewed(review, planned);
        const isStopped = planned.plan.stops.length > 0;
        if (!isShown || isStopped) show(io, planned.plan, stack);
        isShown = true;
        if (isStopped) throw new CliError("Nothing was written.");
      };

      const first = await makePlan(applier, stack, waivers);
      const asks = saved === null && !flags.bool("yes") && first.plan.changes.length > 0;
      // Without a question, only the plan that is made under the lock is shown.
      if (asks || first.plan.stops.length > 0 || !hasWork(first)) present(first);
      else if (review !== undefined) requireReviewed(review, first);
      if (!hasWork(first)) return 0;
      // Whoever is asked must see the plan, also if the output goes to a file.
      if (asks && io.isTerminal?.("stdout") === false && io.isTerminal("stderr"))
        show({ ...io, stdout: (text) => io.stderr(String(text)) }, first.plan, stack);
      if (asks) await confirm(call, `Apply this to the datacenter ${quote(first.plan.datacenter)}?`);
      if (!flags.bool("yes")) review ??= reviewOf(first);
      run.pause();
      if (first.heading.ID === spareId && first.entries.size > 0) await saveId(call, dir, spareId);
      const { plan } = await sparingly(call, () => apply(applier, stack, waivers, first, present));
      run.pause();
      if (plan.changes.length > 0) call.print(`Applied ${count(plan.changes.length, "change")}.`);
      return 0;
    });
  },
};

const dumpCommand: CliCommand = {
  name: "dump",
  synopsis: "Writes a datacenter's settings into a folder",
  operands: "[options] DIR",
  help: `Writes keys, config entries, external services, ACL records and prepared queries
as files that "plan" and "apply" read. Tokens are left out, and secrets become
references to environment variables. The folder must be new or empty.`,
  http: "datacenter",
  flagsAnywhere: true,
  flags: [
    {
      name: "unchecked",
      type: "bool",
      usage: "Also write global records if a datacenter cannot say which hold secrets.",
    },
  ],
  async run(call) {
    const { io } = call;
    const dir = call.operand("DIR");
    const found = await io.stat(dir);
    if (found !== null && (!found.isDirectory || (await io.listDir(dir)).some((name) => !name.startsWith("."))))
      throw new CliError(`${quote(dir)} is not an empty folder. Name a new one.`);
    return running(call, async ({ tick, pause }) => {
      const { transport } = await call.client();
      const makeDir = (path: string): Promise<void> =>
        attempt("Failed to make a folder", async () => io.makeDir?.(path));
      await makeDir(dir);
      const { stack } = await readFolder(io, dir, { env: "", variables: {} });
      const { records, released, warnings } = await dumpOf(transport, stack.name, tick, call.flags.bool("unchecked"));
      const files = [...filesOf(records, released)];
      for (const folder of new Set(files.map(([path]) => `${dir}/${path}`.replace(/\/[^/]*$/, ""))))
        await makeDir(folder);
      for (const [at, [path, content]] of files.entries()) {
        await tick("Writing", at, files.length);
        await attempt("Failed to write file", () => io.writeFile(`${dir}/${path}`, content));
      }
      pause();
      for (const warning of warnings) call.warn(warning);
      call.printRow(`Wrote ${count(records.length, "record")} to ${dir}. Look through it before you commit it.`);
      return 0;
    });
  },
};

/** The three commands. */
export const stackCommands: readonly CliCommand[] = [planCommand, applyCommand, dumpCommand];
