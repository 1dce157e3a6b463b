// Alerts from a real agent, as Prometheus's Alertmanager and the `standardwebhooks` package see them.
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test, type TestContext } from "node:test";
import { eventually, RUNTIMES, startAgent, temporaryDir } from "../../support/process.ts";
import { instanceWith, verified, WebhookReceiver } from "../../support/webhook-receiver.ts";
import { freePorts } from "../../support/ports.ts";

const AT_ONCE = { after: "0s", clear_after: "0s" };

/** Starts an Alertmanager that notifies `url`, and returns its address. */
async function startManager(t: TestContext, url: string): Promise<string> {
  const dir = temporaryDir();
  const [port] = await freePorts(1);
  const config = {
    route: { receiver: "test", group_by: ["..."], group_wait: "0s", group_interval: "1s" },
    receivers: [{ name: "test", webhook_configs: [{ url, send_resolved: true }] }],
  };
  writeFileSync(join(dir.path, "config.yml"), JSON.stringify(config));
  // By default, it listens and gossips on all interfaces.
  const words = [`--web.listen-address=127.0.0.1:${port}`, "--cluster.listen-address="];
  const child = spawn("prometheus-alertmanager", [...words, "--config.file=config.yml", "--storage.path=data"], {
    cwd: dir.path,
    stdio: "ignore",
  });
  await once(child, "spawn").catch(() => assert.fail("prometheus-alertmanager is missing: run .ci/install"));
  const exited = once(child, "exit");
  t.after(async () => {
    child.kill("SIGKILL");
    await exited;
    dir.remove();
  });
  const base = `http://127.0.0.1:${port}`;
  await eventually("Alertmanager", async () => (await fetch(`${base}/-/ready`).catch(() => null))?.ok);
  return base;
}

test("Alertmanager reports one firing and one resolved notification", async (t) => {
  const pager = await WebhookReceiver.start(t);
  const url = await startManager(t, pager.url);
  const receivers = [{ name: "manager", format: "alertmanager", url }];
  const agent = await startAgent({ config: { alerts: { ...AT_ONCE, receivers } } });
  t.after(() => agent.terminate());
  const set = async (notifications: number, ...instance: Parameters<typeof instanceWith>): Promise<void> => {
    await agent.send("PUT", "/v1/catalog/register", instanceWith(...instance));
    await eventually(`notification ${notifications}`, () => pager.arrivals.length >= notifications);
  };

  await set(1, "critical", "refused");
  await set(1, "critical", "timed out");
  await set(2, "passing");
  // Whatever was still under way about web arrives before this.
  await set(3, "critical", "", "marker");

  const notifications = pager.arrivals.map(({ body }) => JSON.parse(body));
  assert.deepEqual(
    notifications.map(({ status, alerts, commonLabels }) => `${status} ${alerts.length} ${commonLabels.service}`),
    ["firing 1 web", "resolved 1 web", "firing 1 marker"],
  );
  const [{ labels, annotations }] = notifications[0].alerts;
  assert.deepEqual(labels, { alertname: "ProconsulService", datacenter: "dc1", service: "web", severity: "outage" });
  assert.match(annotations.summary, /^web has no healthy instance/);
  assert.match(await (await fetch(`${url}/metrics`)).text(), /^alertmanager_alerts_invalid_total\{version="v2"\} 0$/m);
});

for (const runtime of RUNTIMES)
  test(`standardwebhooks verifies every kind of message from ${runtime}`, async (t) => {
    const hook = await WebhookReceiver.start(t);
    const receivers = [hook.settings({ severity: "warning", include_output: true })];
    const agent = await startAgent({ runtime, config: { alerts: { ...AT_ONCE, receivers } } });
    t.after(() => agent.terminate());

    assert.equal((await agent.send("PUT", "/v1/alerts/test/hook")).json().Delivered, true);
    // The signature covers bytes, so the text must survive its encoding.
    const output = 'größer als "8" \\ 💥';
    for (const [at, status] of ["warning", "critical", "passing"].entries()) {
      await agent.send("PUT", "/v1/catalog/register", instanceWith(status, output));
      await hook.messages(at + 2);
    }

    const messages = await hook.messages(4);
    assert.equal(messages.map(({ type }) => type).join(), "alert.test,alert.opened,alert.raised,alert.closed");
    assert.equal(new Set(messages.map(({ id }) => id)).size, 4);
    assert.equal(messages[1].data.output, output);
    const { headers, body } = hook.arrivals[1];
    assert.throws(() => verified({ headers, body: body.replace("web", "wib") }), /signature/i);
    assert.throws(() => verified({ headers, body }, btoa("another secret of enough bytes")), /signature/i);
  });
