// The shop's background work, on Deno. Every copy answers requests, and one at a time writes the report.
import process from "node:process";
import { setTimeout as sleep } from "node:timers/promises";
import { createClient, json, type Leadership } from "proconsul/client";

const { ADDRESS = "127.0.0.1", PORT = "0", CONSUL_HTTP_ADDR, CONSUL_HTTP_TOKEN } = process.env;
const consul = createClient({ address: CONSUL_HTTP_ADDR, token: CONSUL_HTTP_TOKEN });
const log = (text: string): void => console.log(`${new Date().toISOString()} ${text}`);
let leads = false;

const server = Deno.serve({ hostname: ADDRESS, port: Number(PORT), onListen() {} }, (): Response =>
  Response.json({ leads, port: server.addr.port }),
);

await consul.register({ Name: "jobs", Address: ADDRESS, Port: server.addr.port }, { startAnyway: true });

async function stop(): Promise<void> {
  // This also hands the lead to another copy.
  await consul.close();
  // The gateway notices within seconds that this copy has left. Until then, it still sends requests.
  await sleep(10_000);
  await server.shutdown();
}
process.once("SIGTERM", stop).once("SIGINT", stop);
log(`jobs listens on port ${server.addr.port}`);

async function writeReport({ signal, fence, guard }: Leadership): Promise<void> {
  const { value } = await consul.kv.entry("shop/sales", json<{ count: number }>()).get({ signal });
  const report = JSON.stringify({ sales: value?.count ?? 0, fence: String(fence), at: new Date() });
  // With the guard, the datacenter refuses the write of a former leader, however late it arrives.
  await consul.txn([guard, { KV: { Verb: "set", Key: "shop/report", Value: report } }], { signal });
}

await consul.lead("shop/leader", async (leadership) => {
  const { signal, fence } = leadership;
  leads = true;
  log(`leads with fencing token ${fence}`);
  while (!signal.aborted) {
    // To throw would give up the lead, and a short outage is no reason for that.
    await writeReport(leadership).catch((error) => log(`no report: ${String(error)}`));
    await sleep(1_000, undefined, { signal }).catch(() => {});
  }
  leads = false;
  log("no longer leads");
});
