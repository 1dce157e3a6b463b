// Divides test files into jobs.
import { execFileSync } from "node:child_process";
import { dirname, resolve } from "node:path";
import { pathToFileURL } from "node:url";
import { isPortable, needsOf, root, startsPrograms } from "../suites.ts";

/** Tests that run in one process. */
export interface Job {
  runtime: string;
  /** Names the job in the output and in records. */
  title: string;
  files: string[];
  /** The title of the one test to run. */
  only?: string | undefined;
  cores: number;
  phase: (typeof PHASES)[number];
}

/** Each phase ends before the next begins. */
export const PHASES = ["first", "together", "alone"] as const;

/** These share a process only with each other, so that no job takes most of the time. */
const APART = /^test\/(?:agent|client|features|runtimes|sim)(?=\/)/;
/** The cores of the shared processes that mostly wait for sockets and real timers. Others can run beside them. */
const WAITING = new Map([
  ["test/client, portable", 0.25],
  ["test/runtimes, portable", 0.5],
]);

export const needsBuild = (file: string): boolean => file.endsWith(".slow.ts") || startsPrograms(file);

export function jobsOn(runtime: string, files: readonly string[]): Job[] {
  const groups = Map.groupBy(files, (file) => (runtime === "node" ? processOf(file) : file));
  return [...groups].flatMap(([name, group]): Job[] => {
    const cores = WAITING.get(name) ?? 1;
    if (group.length > 1) return [{ runtime, title: `${runtime} ${name}`, files: group, cores, phase: "together" }];
    const file = group[0]!;
    const { titlesIn } = needsOf(file);
    if (titlesIn === null) return [jobFor(runtime, file)];
    return titlesOf(resolve(root, dirname(file), titlesIn)).map((title) => jobFor(runtime, file, title));
  });
}

export function jobFor(runtime: string, file: string, only?: string): Job {
  const { cores, isAlone, isFirst } = needsOf(file);
  const job = { runtime, title: `${runtime} ${file}${only === undefined ? "" : ` (${only})`}`, files: [file], only };
  if (isAlone) return { ...job, cores: Infinity, phase: "alone" };
  return { ...job, cores: cores ?? 1, phase: isFirst ? "first" : "together" };
}

/** Names the process in which Node runs a file. */
function processOf(file: string): string {
  const { cores, isFirst, hasOwnProcess } = needsOf(file);
  if (needsBuild(file) || cores !== null || isFirst || hasOwnProcess) return file;
  return `${APART.exec(file)?.[0] ?? "test"}, ${isPortable(file) ? "portable" : "only on Node"}`;
}

/** Another process loads the module, because the tests' helpers take over signals. */
function titlesOf(module: string): string[] {
  const program = `import { TITLES } from "${pathToFileURL(module)}"; console.log(JSON.stringify(TITLES));`;
  const printed = execFileSync(process.execPath, ["--input-type=module", "-e", program], { encoding: "utf8" });
  const titles = JSON.parse(printed) as string[];
  if (titles.length === 0) throw new Error(`${module} lists no test.`);
  return titles;
}
