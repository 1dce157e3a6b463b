// The modes of what `init` creates.
import assert from "node:assert/strict";
import { chmodSync, readdirSync, statSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { Machine } from "./machines.ts";

test("under a strict umask, setup keeps the config readable by the agent's user and the secrets private", async (t) => {
  const machine = await Machine.create(t, "s1", "bun");
  chmodSync(machine.dir, 0o710);
  const configDir = join(machine.dir, "etc/proconsul");
  const dataDir = join(machine.dir, "var/lib/data");
  // The child inherits it as it is spawned.
  const umask = process.umask(0o077);
  const running = machine.init(undefined, `-config-dir=${configDir}`, `-data-dir=${dataDir}`);
  process.umask(umask);
  const { code, err } = await running;
  assert.equal(code, 0, err);

  const modeOf = (name: string): string => (statSync(join(machine.dir, name)).mode & 0o777).toString(8);
  const names = [".", ...readdirSync(machine.dir, { recursive: true, encoding: "utf8" })];
  assert.deepEqual(Object.fromEntries(names.map((name) => [name, modeOf(name)])), {
    ".": "710",
    etc: "755",
    "etc/proconsul": "755",
    "etc/proconsul/init.hcl": "644",
    "etc/proconsul/tls": "755",
    "etc/proconsul/tls/agent-ca.pem": "644",
    var: "755",
    "var/lib": "755",
    "var/lib/data": "700",
    "var/lib/data/.gitignore": "600",
    "var/lib/data/agent-authority.pem": "600",
    "var/lib/data/init-settings.json": "600",
    "var/lib/data/management.token": "600",
    "var/lib/data/may-found": "600",
  });
});
