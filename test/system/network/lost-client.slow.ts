// TCP keep-alive under real packet loss.
import { test } from "node:test";
import { RUNTIMES } from "../../support/process.ts";
import { CONFINED_DENO, runScene, skipWithoutNamespaces } from "./namespace.ts";

const skip = skipWithoutNamespaces();

test(
  "lost connections end within a minute, and free their place in the limit",
  { skip, concurrency: true },
  async (t) => {
    await Promise.all(
      [...RUNTIMES, CONFINED_DENO].map((runtime) => t.test(runtime, () => runScene("lost-client.ts", runtime))),
    );
  },
);
