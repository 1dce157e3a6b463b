// Parses the JUnit reports of Bun and Deno.
import { emptyReport, type FileReport } from "./reports.ts";

const TAG = /<(\/?)([a-z]+)((?:\s+[\w-]+="[^"]*")*)\s*(\/?)>/g;
const ATTRIBUTE = /([\w-]+)="([^"]*)"/g;
const ENTITIES: Record<string, string> = { lt: "<", gt: ">", amp: "&", quot: '"', apos: "'" };

interface Case {
  name: string;
  outcome: "passed" | "skipped" | "failed";
  message: string;
}

/** Reads the report of one file's run. Its outermost suites are that file, and the helpers that define tests for it. */
export function parseJunit(file: string, xml: string): FileReport {
  const report = emptyReport(file);
  let depth = 0;
  let test: Case | null = null;
  let textFrom: number | null = null;
  for (const match of xml.matchAll(TAG)) {
    const [tag, closing, element, written, empty] = match as unknown as [string, string, string, string, string];
    const attributes = closing ? new Map<string, string>() : attributesOf(written);
    const name = attributes.get("name") ?? "";
    switch (element) {
      case "testsuite":
        if (closing) {
          depth -= 1;
          break;
        }
        depth += empty ? 0 : 1;
        if (depth > 1) report.names.push(name);
        break;
      case "testcase":
        if (!closing) test = { name, outcome: "passed", message: "" };
        if (test !== null && (closing || empty)) add(report, test, depth);
        break;
      case "skipped":
        if (test !== null) test.outcome = "skipped";
        break;
      case "failure":
      case "error":
        if (test === null) break;
        test.outcome = "failed";
        if (closing && textFrom !== null) test.message += `\n${unescape(xml.slice(textFrom, match.index))}`;
        else if (!closing) test.message = attributes.get("message") ?? "";
        textFrom = closing || empty ? null : match.index + tag.length;
        break;
      default:
    }
  }
  return report;
}

function add(report: FileReport, test: Case, depth: number): void {
  if (depth === 1) report.names.push(test.name);
  if (test.outcome === "failed") report.failures.push({ name: test.name, message: test.message });
  else if (test.outcome === "skipped") report.skips.push({ name: test.name, reason: "" });
  else report.passed += 1;
}

function attributesOf(written: string): Map<string, string> {
  return new Map(
    [...written.matchAll(ATTRIBUTE)].map(([, name, value]) => [name as string, unescape(value as string)]),
  );
}

function unescape(text: string): string {
  return text.replaceAll(
    /&(?:#(\d+)|#x([\da-f]+)|([a-z]+));/gi,
    (all, decimal?: string, hex?: string, entity?: string) => {
      if (entity !== undefined) return ENTITIES[entity] ?? all;
      return String.fromCodePoint(decimal === undefined ? Number.parseInt(hex as string, 16) : Number(decimal));
    },
  );
}
