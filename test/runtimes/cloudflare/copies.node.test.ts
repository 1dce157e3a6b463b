// Copies of a service register at a Worker.
import assert from "node:assert/strict";
import { test } from "node:test";
import { createClient } from "../../../src/client/index.ts";
import { eventually } from "../../support/eventually.ts";
import { bundle, HARNESS, LocalWorker } from "./local-worker.ts";

test("two machines that register at a Worker without an address become two instances, at their own addresses", async (t) => {
  const worker = await LocalWorker.start({
    code: await bundle(HARNESS),
    bindings: { PROCONSUL_TOKEN: "a-secret-of-the-worker" },
  });
  const warn = t.mock.method(console, "warn", () => {});
  const machines = ["203.0.113.1", "203.0.113.2"];
  const clients = machines.map((address) =>
    createClient({
      token: "a-secret-of-the-worker",
      headers: { "CF-Connecting-IP": address },
      fetch: (url, { method, headers, body }) =>
        worker.fetch(url.slice(url.indexOf("/v1/")), { method, headers: Object.fromEntries(headers as Headers), body }),
    }),
  );
  t.after(async () => {
    for (const client of clients) await client.close();
    await worker.stop();
  });
  const registrations = [];
  for (const client of clients) registrations.push(await client.register({ Name: "web", Port: 80 }));
  assert.match(warn.mock.calls[0].arguments[0], /"web" has no Address, so the Worker took the sender's, 203.0.113.1/);
  const listed = async (): Promise<string> =>
    (await clients[0].health.service("web", { passing: true })).value.map(({ Service }) => Service.Address).join();
  await eventually("both pass", async () => (await listed()) === machines.join());

  // The notes that keep them apart outlast a sleep.
  const ids = registrations.map(({ id }) => id);
  await worker.letSleep();
  for (const registration of registrations) await registration.beat();
  assert.deepEqual([registrations.map(({ id }) => id), await listed()], [ids, machines.join()]);
});
