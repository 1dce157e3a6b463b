// A client that has few local ports, and whose agent is not on a loopback address.
import { test } from "node:test";
import { RUNTIMES } from "../../support/process.ts";
import { runScene, skipWithoutNamespaces } from "./namespace.ts";

const skip = skipWithoutNamespaces();

for (const runtime of RUNTIMES)
  test(`${runtime}: steady writes get by with 500 ports, and a write without a port is unsent`, { skip }, () =>
    runScene("few-ports.ts", runtime),
  );
