// The reporter of jobs on Node. It writes each result to a file at once, so that a crash loses none.
import { openSync, writeSync } from "node:fs";
import type { TestEvent } from "node:test/reporters";
import { inspect } from "node:util";

/** One line of that file. The last line of a complete run is null. */
export interface TestResult {
  name: string;
  isTopLevel: boolean;
  /** "group" is for a suite, and for a test that failed only through its subtests. */
  outcome: "passed" | "failed" | "skipped" | "group";
  /** Why it failed or was skipped. */
  message: string;
}

// oxlint-disable-next-line import/no-default-export -- Node asks for one
export default async function* report(events: AsyncIterable<TestEvent>): AsyncGenerator<string> {
  const file = openSync(new URL(import.meta.url).searchParams.get("to")!, "a");
  for await (const event of events) {
    if (event.type === "test:pass" || event.type === "test:fail") {
      const result: TestResult = { name: event.data.name, isTopLevel: event.data.nesting === 0, ...outcomeOf(event) };
      writeSync(file, `${JSON.stringify(result)}\n`);
    } else if (event.type === "test:summary") {
      writeSync(file, "null\n");
    } else if (event.type === "test:diagnostic" && !/^\w+ [\d.]+$/.test(event.data.message)) {
      // Seeds and uncaught errors are reported in this way. The totals are left out.
      yield `${event.data.message}\n`;
    }
  }
}

function outcomeOf(event: TestEvent & { type: "test:pass" | "test:fail" }): Pick<TestResult, "outcome" | "message"> {
  if (event.type === "test:fail") {
    const { message, cause = message, failureType } = event.data.details.error as Error & { failureType?: string };
    if (failureType === "subtestsFailed") return { outcome: "group", message: "" };
    return { outcome: "failed", message: typeof cause === "string" ? cause : inspect(cause) };
  }
  const skip = event.data.skip ?? event.data.todo ?? false;
  if (skip !== false) return { outcome: "skipped", message: skip === true ? "" : skip };
  return { outcome: event.data.details.type === "suite" ? "group" : "passed", message: "" };
}
