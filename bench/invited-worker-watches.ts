// What fifty idle `discover` watches across the link to an invited Worker use, in workerd and in real time.
//   node bench/invited-worker-watches.ts [--at-worker]
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { createClient } from "../src/client/index.ts";
import { startEdge } from "../test/features/invited-worker/edge.ts";
import { firstServer } from "../test/features/init/machines.ts";

const SETTLE_MS = 70_000;
const MEASURE_MS = 180_000;
const isAtWorker = process.argv.includes("--at-worker");

void test("fifty idle watches", async (t) => {
  const [s1, edge] = await Promise.all([firstServer(t), startEdge(t)]);
  const { token } = s1;
  await edge.deploy({ PROCONSUL_INVITATION: await s1.invite(token, "-datacenter=edge", `-worker=${edge.address}`) });
  const datacenter = isAtWorker ? "dc1" : "edge";
  await edge.until("it is linked", async () => (await s1.api("PUT", "kv/a?dc=edge", token, {})).status === 200);
  const address = isAtWorker ? edge.address : `http://127.0.0.1:${s1.ports["http"]}`;
  const client = createClient({ address, token, datacenter });
  const register = (at: number, Port: number) =>
    s1.api("PUT", `catalog/register?dc=${datacenter}`, token, {
      Node: "n",
      Address: "127.0.0.1",
      Service: { Service: `s${at}`, Port },
    });
  for (let at = 0; at < 50; at += 1) await register(at, 1);
  const services = Array.from({ length: 50 }, (_, at) => client.discover(`s${at}`));
  await Promise.all(services.map((service) => service.ready()));
  // The client stops following what nobody looks up.
  const using = setInterval(() => services.map((service) => service.lookup()), 1000).unref();
  await sleep(SETTLE_MS);
  const awakeMs = async (): Promise<number> =>
    (await edge.api("GET", "operator/quotas", token)).json.Days.at(-1).AwakeMs;
  const awakeBeforeMs = await awakeMs();
  await edge.worker.resetUsage();
  await sleep(MEASURE_MS);
  const used = { ...(await edge.worker.usage()), awakeSeconds: ((await awakeMs()) - awakeBeforeMs) / 1000 };
  for (const [name, count] of Object.entries(used))
    console.log(`${name}: ${Math.round((count * 86_400_000) / MEASURE_MS)} a day`);
  const changedMs = Date.now();
  await register(0, 2);
  await edge.until("the change arrives", () => services[0]!.pick()?.port === 2);
  console.log(`a change took ${Date.now() - changedMs} ms`);
  clearInterval(using);
  await client.close();
});
