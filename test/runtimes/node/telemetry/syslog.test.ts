// Syslog, against sockets that the test opens itself.
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { createServer } from "node:net";
import { test } from "node:test";
import { Syslog } from "../../../../runtimes/node/telemetry/syslog.ts";
import type { SyslogConfig } from "../../../../src/config/syslog.ts";
import { testConfig } from "../../../support/agent.ts";
import { eventually, temporaryDir } from "../../../support/eventually.ts";

/** The `logger` of BusyBox and of macOS cannot choose a socket. */
const hasLogger = String(spawnSync("logger", ["--version"]).stdout).includes("util-linux");

const configOf = (syslog_address: string, syslog_facility = "LOCAL0") =>
  testConfig({ settings: { enable_syslog: true, syslog_address, syslog_facility } }).syslog as SyslogConfig;

test("syslog over UDP sends priorities, shortens long lines and flushes on close", async () => {
  const got: string[] = [];
  const daemon = createSocket("udp4", (message) => void got.push(message.toString()));
  await once(daemon.bind(0, "127.0.0.1"), "listening");
  const syslog = new Syslog(configOf(`udp://127.0.0.1:${daemon.address().port}`, "daemon"), assert.fail);
  syslog.write("error", "één");
  syslog.write("info", "x".repeat(70_000));
  await syslog.close();
  await eventually("two messages", () => got.length === 2).finally(() => daemon.close());
  assert.match(got.join("\n"), /^<27>1 \S+Z \S+ consul \d+ - - één\n<29>1 .* x{7900}$/);
});

test(
  "the syslog writer reports a missing Unix socket once, and connects when the socket appears",
  { skip: !hasLogger && "not on this machine: util-linux's logger" },
  async () => {
    const dir = temporaryDir();
    const warnings: string[] = [];
    let got = "";
    const daemon = createServer((socket) => socket.on("data", (chunk) => (got += chunk)));
    const syslog = new Syslog(configOf(`unix://${dir.path}/log`), (why) => warnings.push(why));
    try {
      syslog.write("warn", "lost");
      await eventually("a warning", () => warnings.length > 0);
      daemon.listen(`${dir.path}/log`);
      await eventually("a message", () => {
        syslog.write("warn", "hello");
        return /^<132>.* consul\[\d+\]: hello/.test(got);
      });
      assert.equal(warnings.length, 1);
    } finally {
      await syslog.close();
      daemon.close();
      dir.remove();
    }
  },
);

test("a wrong syslog address is refused, and an unknown facility becomes LOCAL0", () => {
  for (const address of ["", "unix://", "tcp://a:1", "udp://a:70000"])
    assert.throws(() => configOf(address), /syslog_address must be/);
  assert.deepEqual(configOf("udp://[::1]", "LOCAL9"), { facility: 16, to: { type: "udp", host: "::1", port: 514 } });
});
