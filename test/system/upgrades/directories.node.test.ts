// The data directory of every release, in each format version, opens whole. The runtimes take turns.
import assert from "node:assert/strict";
import { mkdirSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { test } from "node:test";
import { Machine } from "../../features/init/machines.ts";
import { RUNTIMES } from "../../support/process.ts";
import { WebhookReceiver } from "../../support/webhook-receiver.ts";
import { assertDelayKept, assertInUse, assertResultKept, clusterIdAt, recordedData } from "./recorded-data.ts";
import type { RecordedServer } from "./recorded-data.ts";
import { read, withToken, write } from "./sample-data.ts";
import { assertAnswers } from "./worker-data.ts";

function unpack({ files, root, receiver }: RecordedServer, dir: string, ownReceiver: string): void {
  for (const [name, base64] of Object.entries(files)) {
    const bytes = Buffer.from(base64, "base64");
    const moved = () => bytes.toString().replaceAll(root, dir).replaceAll(receiver, ownReceiver);
    mkdirSync(dirname(join(dir, name)), { recursive: true, mode: 0o700 });
    writeFileSync(join(dir, name), name.startsWith("etc/") ? moved() : bytes, { mode: 0o600 });
  }
}

for (const [at, { version, format, isNewest, server: recorded }] of recordedData().entries()) {
  const runtime = RUNTIMES[at % RUNTIMES.length]!;
  test(`on ${runtime}, a data directory of ${version} in format ${format} opens whole`, async (t) => {
    const receiver = await WebhookReceiver.start(t);
    const server = await Machine.create(t, "s1", runtime);
    unpack(recorded, server.dir, receiver.url);
    const base = `http://127.0.0.1:${server.ports.http}`;
    const agent = withToken({ fetch: (path, init) => fetch(base + path, init) }, recorded.token);
    const open = async (): Promise<void> => {
      server.start([`-config-dir=${server.configDir}`, ...server.flags.filter((flag) => !flag.startsWith("-https"))]);
      await server.untilNodes(recorded.token, ["s1"]);
    };
    const assertWhole = async (): Promise<void> => {
      await assertAnswers(agent, [...recorded.answers, ...recorded.ownAnswers]);
      assert.equal(await clusterIdAt(agent), recorded.clusterId);
      assert.doesNotMatch(server.log, /\[ERROR\]|this is a bug/);
    };

    server.aheadMs = recorded.atMs - Date.now();
    await open();
    if (format >= 5) await assertResultKept(agent);
    if (format >= 6) await assertDelayKept(agent);
    await assertWhole();
    await assertInUse(agent, format);
    assert.equal(await clusterIdAt(agent), recorded.clusterId, "in the newest format");
    if (format >= 3) {
      const isTold = () => receiver.arrivals.some(({ body }) => /alert.opened.*failing-late/.test(body));
      await server.until("the undelivered alert arrives", isTold);
      assert.equal(receiver.arrivals.length, 1, "the delivered one is not sent again");
    }
    if (format >= 6) {
      const Check = { CheckID: "service:url", Name: "url", ServiceID: "url", Status: "passing" };
      await write(agent, "/v1/catalog/register", { Node: "proconsul-urls", SkipNodeUpdate: true, Check });
      const isChecked = async () => (await read(agent, "/v1/health/checks/url")).includes("critical");
      await server.until("the leader checks the URL", isChecked);
    }
    // Recovery files began with 0.3.0.
    if ("etc/init.hcl" in recorded.files && version !== "fbef0ca0")
      assert.match(await read(agent, "/v1/operator/recovery-file"), /"SavedMs": ?\d/);
    if (!isNewest) return;

    // It also opens after this version has written to it.
    await server.kill();
    await open();
    await assertWhole();
  });
}
