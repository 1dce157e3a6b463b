// Agents in a network whose resolver is silent, or whose environment names a proxy.
// Runner: 0.25 cores
import { test } from "node:test";
import { RUNTIMES } from "../../support/process.ts";
import { CONFINED_DENO, runScene, skipWithoutNamespaces } from "./namespace.ts";

const skip = skipWithoutNamespaces();

for (const runtime of [...RUNTIMES, CONFINED_DENO]) {
  test(`${runtime}: 200 names without an answer hold up no other check and no write`, { skip }, () =>
    runScene("silent-names.ts", runtime),
  );
  test(`${runtime}: servers call each other without the proxy, and with keep-alive`, { skip }, () =>
    runScene("proxied-servers.ts", runtime),
  );
}
