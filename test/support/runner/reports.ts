// What the runs of test files report, and the rules that judge it.

/** The results of one file on one runtime. */
export interface FileReport {
  file: string;
  passed: number;
  /** The reason is "" if none is known. */
  skips: { name: string; reason: string }[];
  failures: { name: string; message: string }[];
  /** The names of its top-level tests and suites, whatever their outcome. */
  names: string[];
}

/** The name of a failure that belongs to no test. */
export const WHOLE_FILE = "the file itself";
/** Stands for a file, in a failure that belongs to none of the files in a process. */
export const JOINED_FILES = "the joined files";

/** The reasons to skip a test that CI accepts: a runtime's design, or a network without IPv6. */
const ACCEPTED_SKIPS = [
  /^(?:Bun closes such a connection|Deno\.serve waits|only Deno has|it is about Bun|OpenSSL made version 3)/,
  /^a local workerd does not tell a Worker/,
  /no IPv6/,
];

export const emptyReport = (file: string): FileReport => ({ file, passed: 0, skips: [], failures: [], names: [] });

/** Fails the report once, if it lacks tests that the same file had on Node. So a file that ends early cannot pass. */
export function requireSameTests(report: FileReport, onNode: FileReport): void {
  const ran = [...report.names];
  const missing = onNode.names.filter((name) => !ran.includes(name) || ran.splice(ran.indexOf(name), 1).length === 0);
  if (missing.length > 0 && report.failures.length === 0)
    report.failures.push({ name: WHOLE_FILE, message: `these tests ran only on Node:\n${missing.join("\n")}` });
}

/** Turns skips into failures, unless their reason is one that CI cannot remove. */
export function refuseSkips(report: FileReport): void {
  const refused = report.skips.filter(({ reason }) => !ACCEPTED_SKIPS.some((accepted) => accepted.test(reason)));
  report.skips = report.skips.filter((skip) => !refused.includes(skip));
  for (const { name, reason } of refused)
    report.failures.push({ name, message: `it was skipped: ${reason || "no reason was given"}` });
}
