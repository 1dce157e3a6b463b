// Over HTTP/2, a write is repeated only if the server has proven that it did not begin it (RFC 9113, 8.7).
import { execFile } from "node:child_process";
import { join } from "node:path";
import { test } from "node:test";
import { promisify } from "node:util";
import { startTestAgent } from "../../runtimes/testing/index.ts";
import { childEnvironment, runtimeCommand } from "../support/process.ts";
import { http2Proxy } from "./http2-proxy.ts";

const CHILD = join(import.meta.dirname, "send-once-http2-child.ts");
/** Each accepts the proxy's own certificate, and speaks HTTP/2. */
const RUNS = {
  deno: { flags: ["--unsafely-ignore-certificate-errors=127.0.0.1"], env: {} },
  bun: { flags: [], env: { NODE_TLS_REJECT_UNAUTHORIZED: "0", BUN_FEATURE_FLAG_EXPERIMENTAL_HTTP2_CLIENT: "1" } },
};

for (const [runtime, scenario, title] of [
  ["deno", "losses", "a write whose stream is reset or cut off fails, and is not repeated"],
  ["bun", "losses", "a write whose stream is reset or cut off fails, and is not repeated"],
  ["deno", "refusals", "a write that the server has not begun is repeated"],
  ["deno", "a refusal after a 303", "a POST is not repeated if the GET after its 303 is refused"],
] as const)
  test(`on ${runtime}, ${title}`, async (t) => {
    const agent = await startTestAgent({ fetch: () => new Response() });
    t.after(() => agent.close());
    const proxy = await http2Proxy(agent);
    t.after(() => proxy.close());
    const [program, ...words] = runtimeCommand(runtime);
    const { flags, env } = RUNS[runtime];
    const options = { env: childEnvironment(env), timeout: 60_000 };
    await promisify(execFile)(program!, [...words, ...flags, CHILD, proxy.address, scenario], options);
  });
