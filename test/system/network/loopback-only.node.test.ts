// A server whose ACLs deny by default, without a gossip key or mutual TLS, and agents beyond loopback.
import { test } from "node:test";
import { RUNTIMES } from "../../support/process.ts";
import { runScene, skipWithoutNamespaces } from "./namespace.ts";

const skip = skipWithoutNamespaces();

for (const runtime of RUNTIMES)
  test(`${runtime}: no stranger joins such a server, until the network is called trusted`, { skip }, () =>
    runScene("loopback-only.ts", runtime),
  );
