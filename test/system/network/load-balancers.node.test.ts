// The manual's configurations, in the real programs.
import { spawnSync } from "node:child_process";
import { test } from "node:test";
import { runScene, skipWithoutNamespaces } from "./namespace.ts";

const missing = ["haproxy", "nginx"].find((program) => spawnSync(program, ["-v"]).status !== 0);
const skip = missing === undefined ? skipWithoutNamespaces() : `${missing} is not installed`;

test("HAProxy and nginx hide a rolling restart, pass stale reads without a leader, and repeat no write", { skip }, () =>
  runScene("load-balancers.ts", "node"),
);
