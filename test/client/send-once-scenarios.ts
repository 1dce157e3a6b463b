// Runs the scenarios of `send-once-child.ts` on one runtime.
import { execFile } from "node:child_process";
import { test } from "node:test";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { startTestAgent } from "../../runtimes/testing/index.ts";
import { childEnvironment, runtimeCommand, type RuntimeName } from "../support/process.ts";
import { breakingProxy } from "./breaking-proxy.ts";

const CHILD = fileURLToPath(new URL("send-once-child.ts", import.meta.url));
const SCENARIOS = [
  "every method",
  "commands",
  "updates and cas",
  "locks",
  "calls to a service",
  "a migration",
  "redirects, and servers that want a length",
  "behind a redirect",
  "a program's own fetch",
  "a connection that was closed while the program was busy",
] as const;

export type Scenario = (typeof SCENARIOS)[number];

export function testSendOnce(runtime: RuntimeName): void {
  for (const scenario of SCENARIOS)
    test(`on ${runtime}, a write is sent once: ${scenario}`, async (t) => {
      const agent = await startTestAgent({ fetch: () => new Response() });
      t.after(() => agent.close());
      const proxy = await breakingProxy(agent);
      t.after(() => proxy.close());
      const [program, ...words] = runtimeCommand(runtime);
      const options = { env: childEnvironment(), timeout: 120_000 };
      await promisify(execFile)(program!, [...words, CHILD, proxy.address, scenario], options);
    });
}
