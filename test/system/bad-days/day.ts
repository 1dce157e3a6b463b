// What a bad day is, and how it is lived: it happens, a message arrives, `doctor` names the cause, and its remedy is
// typed as printed. Then all must be well, also after a restart and a reload.
import assert from "node:assert/strict";
import type { TestContext } from "node:test";
import { eventually } from "../../support/eventually.ts";
import type { Machine } from "../../features/init/machines.ts";
import { type Layout, Site } from "./site.ts";

/** These depend on the machine that runs the test. */
const OF_THE_HOST = ["open-files", "disk"];

export interface Day extends Layout {
  readonly title: string;
  /** The rows of troubleshooting.md, each by its first phrase in backticks, and the headings of recovery.md. */
  readonly covers?: readonly string[];
  readonly happen: (site: Site) => unknown;
  /** Matches one of `Receiver.lines`. Null if there must be no message until the remedy. */
  readonly message: RegExp | null;
  /** The exception to a null `message`: lines that come only if the trouble lasts long enough. */
  readonly mayBring?: RegExp;
  /** Must match none of those lines, all day. */
  readonly never?: RegExp;
  /** Where `doctor` is asked, and the first line of its first finding. Absent if no agent can know. */
  readonly doctor?: readonly [at: string, finds: RegExp];
  /** Where the printed commands are typed, if not where `doctor` ran. */
  readonly typeAt?: (site: Site, command: string) => string;
  /** What to put for each word in angle brackets. `output` is that of the command before. */
  readonly fill?: (site: Site, word: string, output: string) => string;
  /** What the operator does before the commands, because no command can, or because the manual is the remedy. */
  readonly mend?: (site: Site, remedy: string) => unknown;
  /** The checks that may still fail afterwards, because the day or its remedy has lasting effects. */
  readonly leaves?: readonly string[];
  /** Further assertions, once all is well. */
  readonly after?: (site: Site) => unknown;
}

export async function live(t: TestContext, day: Day): Promise<void> {
  const site = await Site.create(t, day);
  const { receiver } = site;
  const usual = await usualFindings(site, day);
  await day.happen(site);
  if (day.message !== null)
    await until(`the message ${day.message}`, () => receiver.lines.join("\n"), new RegExp(day.message, "m"));
  const [remedy = "", ...commands] = day.doctor ? await findingOf(site, ...day.doctor) : [];
  if (day.message === null)
    assert.deepEqual(
      receiver.lines.filter((line) => !day.mayBring?.test(line)),
      [],
    );
  await day.mend?.(site, remedy.trim());
  let output = "";
  for (const printed of commands.map((line) => line.replace(/^ +\$ /, ""))) {
    const command = printed.replaceAll(/<([\w -]+)>/g, (_, word) => day.fill!(site, word, output));
    output = await site.type(site.at(day.typeAt?.(site, command) ?? day.doctor![0]), command);
  }

  await untilWell(site, usual);
  for (const machine of site.machines.values()) {
    await site.restart(machine);
    await site.untilWhole();
    await site.type(machine, "proconsul reload");
  }
  await untilWell(site, usual);
  if (day.never) assert.doesNotMatch(receiver.lines.join("\n"), new RegExp(day.never, "m"));
  await day.after?.(site);
}

/** Waits until a text matches, and returns it. */
async function until(what: string, read: () => string | Promise<string>, wanted: RegExp): Promise<string> {
  let text = "";
  await eventually(what, async () => wanted.test((text = await read()))).catch((error: Error) =>
    assert.fail(`${error.message}, but:\n${text}`),
  );
  return text;
}

const doctorAt = (site: Site, machine: Machine, flags = ""): Promise<string> =>
  site.type(machine, `proconsul doctor -data-dir=${machine.dataDir} ${flags} 2>&1 || true`);

/** The lines of the first finding's remedy, as they are printed. */
async function findingOf(site: Site, at: string, finds: RegExp): Promise<string[]> {
  const first = new RegExp(`^.*(?:${finds.source}).*\\n`);
  const report = await until(`doctor at ${at} begins with ${finds}`, () => doctorAt(site, site.at(at)), first);
  return report.split("\n\n")[0]!.split("\n").slice(1);
}

/** The checks that do not pass at any agent. */
async function findings(site: Site): Promise<string[]> {
  const reports = await Promise.all(
    [...site.machines.values()].map((machine) => doctorAt(site, machine, "-format=json")),
  );
  return reports.flatMap((report) => {
    if (!report.startsWith("{")) return [report];
    const { Findings, Unchecked } = JSON.parse(report);
    return [
      ...Findings.map(({ Check, Problem }) => `${Check}: ${Problem}`),
      ...Unchecked.map(({ Check, Reason }) => `unchecked ${Check}: ${Reason}`),
    ];
  });
}

const checkOf = (finding: string): string => finding.split(":")[0]!;

/** The checks that the datacenter fails on a good day, such as for a backup that it does not have. */
async function usualFindings(site: Site, { smallDisks, leaves = [] }: Day): Promise<Set<string>> {
  const [first] = site.machines.values();
  await first!.until("autopilot finds all servers healthy", async () => {
    return (await first!.api("GET", "operator/autopilot/health", site.token)).json?.Healthy;
  });
  const usual = new Set([...OF_THE_HOST, ...leaves, ...(await findings(site)).map(checkOf)]);
  if (smallDisks) usual.delete("disk");
  return usual;
}

async function untilWell(site: Site, usual: ReadonlySet<string>): Promise<void> {
  await site.untilWhole();
  await site.untilServing();
  const unusual = async () => (await findings(site)).filter((finding) => !usual.has(checkOf(finding))).join("\n");
  await until("doctor finds nothing new", unusual, /^$/);
  await until("every alert is closed", () => site.receiver.open.join(), /^$/);
}
