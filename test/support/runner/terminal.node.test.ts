// Starts the runner as a user would: in a terminal, with environment variables that affect programs.
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { test } from "node:test";
import { temporaryDir } from "../eventually.ts";
import { root } from "../suites.ts";

/** Small files that compare what programs write. They run on Bun and Deno too. */
const FILES = ["support/environment.test.ts", "dns/dig.test.ts"];
const SHELL = {
  TERM: "xterm-256color",
  FORCE_COLOR: "1",
  CONSUL_HTTP_ADDR: "127.0.0.1:9",
  CONSUL_HTTP_TOKEN: "a-token-of-another-datacenter",
  HTTP_PROXY: "http://127.0.0.1:9",
  http_proxy: "http://127.0.0.1:9",
  NODE_DEBUG: "http",
  npm_config_json: "true",
  TZ: "Asia/Kolkata",
  LC_ALL: "C",
};
const hasScript = /util-linux/.test(spawnSync("script", ["--version"], { encoding: "utf8" }).stdout ?? "");

test(
  "tests pass in a terminal with a full environment, as it does in CI",
  { skip: !hasScript && "there is no `script` of util-linux on this machine" },
  (t) => {
    const records = temporaryDir();
    t.after(() => records.remove());
    const { NODE_TEST_CONTEXT: _, NO_COLOR: __, ...inherited } = process.env;
    const command = `${process.execPath} test/run.ts --records ${records.path} --suite programs ${FILES.join(" ")}`;
    const { status, stdout } = spawnSync("script", ["-qec", command, "/dev/null"], {
      cwd: root,
      env: { ...inherited, ...SHELL },
      encoding: "utf8",
      stdio: ["ignore", "pipe", "inherit"],
    });
    assert.equal(status, 0, stdout);
    assert.match(stdout, /\n[1-9]\d* passed, 0 failed\s*$/);
  },
);
