// An alert outlives the leader that wrote it.
import assert from "node:assert/strict";
import { test } from "node:test";
import { eventually } from "../../support/process.ts";
import { instanceWith, WebhookReceiver } from "../../support/webhook-receiver.ts";
import { GroupProcesses } from "./group.ts";

test("the next leader delivers an alert with the same id, if the leader is killed before the reply", async (t) => {
  const hook = await WebhookReceiver.start(t);
  const receiver = hclOf(hook.settings({ services: ["web"] }));
  const config = `alerts { after = "0s", clear_after = "0s", receivers = [${receiver}] }`;
  const group = await GroupProcesses.start(["node", "node", "node"], { words: ["-hcl", config] });
  t.after(() => group.stop());
  await group.settled();

  hook.answers = false;
  await group.servers[0].send("PUT", "/v1/catalog/register", instanceWith("critical"));
  const [unanswered] = await hook.messages(1);
  await (await group.leader()).signal("SIGKILL");
  const before = hook.arrivals.length;
  hook.answers = true;

  assert.deepEqual((await hook.messages(before + 1))[before], unanswered);
  const next = await group.leader(group.servers.filter(({ isRunning }) => isRunning));
  const isDelivered = async () =>
    JSON.parse((await next.send("GET", "/v1/alerts")).text).Alerts[0].Deliveries[0].State === "delivered";
  await eventually("the delivery to be recorded", isDelivered);

  const repeats = hook.arrivals.length;
  await next.send("PUT", "/v1/catalog/register", instanceWith("passing"));
  const messages = await hook.messages(repeats + 1);
  assert.equal(new Set(messages.map(({ id }) => id)).size, 2);
  const { type, data } = messages.at(-1)!;
  assert.deepEqual([unanswered.type, type, data.id], ["alert.opened", "alert.closed", unanswered.data.id]);
});

function hclOf(fields: object): string {
  return `{ ${Object.entries(fields).map(([key, value]) => `${key} = ${JSON.stringify(value)}`)} }`;
}
