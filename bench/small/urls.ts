// The trial in which all the URLs that the leader checks hang at once, and then fail at once.
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { createServer } from "node:https";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { folder } from "../ordinary/datacenter.ts";
import { quantile } from "../turns.ts";
import { retried, type SmallDatacenter } from "./datacenter.ts";
import type { Figures } from "./settings.ts";

const WRITE_MS = 200;
const SERVICES = 20;

export async function urls(datacenter: SmallDatacenter, figures: Figures): Promise<void> {
  const { services, seconds } = datacenter.settings;
  const [cert, key] = ["0", "0-key"].map((end) => readFileSync(join(folder, `dc1-server-consul-${end}.pem`)));
  let phase = "healthy";
  const web = createServer({ cert, key }, (_request, reply) => {
    if (phase !== "hanging") reply.writeHead(phase === "healthy" ? 200 : 500).end();
  });
  await once(web.listen(0, "127.0.0.1", 4096), "listening");
  const HTTP = `https://127.0.0.1:${(web.address() as AddressInfo).port}/`;
  const leader = await datacenter.leader();
  const Check = { HTTP, TLSSkipVerify: true, Interval: "10s" };
  await Promise.all(
    Array.from({ length: SERVICES }, async (_, first) => {
      for (let at = first; at < services; at += SERVICES) {
        const body = { ID: `url-${at}`, Name: `url-${first}`, Address: "127.0.0.1", Check };
        await retried("a URL", () => leader.ask("PUT", "catalog/register-url", body));
      }
    }),
  );
  datacenter.boost(false);
  for (phase of ["hanging", "failing"]) {
    if (phase === "failing") web.closeAllConnections();
    const fromMs = datacenter.note("phase", phase);
    const writes: Promise<number>[] = [];
    for (; performance.now() < fromMs + 1000 * seconds; await sleep(WRITE_MS)) {
      const sentMs = performance.now();
      const took = (): number => performance.now() - sentMs;
      writes.push(leader.send("PUT", "kv/a", "1", 30_000).then(took, () => Infinity));
    }
    const times = await Promise.all(writes);
    const answered = times.filter(Number.isFinite);
    figures[`${phase}: failed writes`] = times.length - answered.length;
    for (const [row, share] of Object.entries({ median: 0.5, "99th percentile": 0.99, slowest: 1 }))
      figures[`${phase}: write, ${row}, ms`] = quantile(answered, share);
    for (const [row, figure] of Object.entries(datacenter.use(fromMs))) figures[`${phase}: ${row}`] = figure;
    const critical = await retried("the checks", () => leader.ask<unknown[]>("GET", "health/state/critical"));
    figures[`${phase}: critical at the end`] = critical.length;
  }
}
