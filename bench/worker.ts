// Measures requests per second through the Worker and its object in local workerd, relative to an empty Worker and
// object. Stale reads are also measured through a replica. Needs wrk. The results do not apply to production, where an
// object handles about 1,000 requests per second.
//
//   node bench/worker.ts [--seconds 5] [--only kv-get,kv-put]
import { parseArgs } from "node:util";
import { bundle } from "../test/runtimes/cloudflare/local-worker.ts";
import { processorMs, wrk } from "./agent/load.ts";
import { fill, HTTP_ROWS } from "./agent/rows.ts";
import { start } from "./workerd.ts";

const { values: flags } = parseArgs({
  options: { seconds: { type: "string", default: "5" }, only: { type: "string" } },
});
const seconds = Number(flags.seconds);

/** A baseline with the same structure as ours: one Worker that forwards each request to one object. */
const EMPTY = `import { DurableObject } from "cloudflare:workers";
export class DatacenterObject extends DurableObject {
  fetch() { return new Response("[]", { headers: { "content-type": "application/json" } }); }
}
export default {
  fetch: (request, env) => env.DATACENTER.get(env.DATACENTER.idFromName("dc1")).fetch(request),
};`;
const ANYTHING = `request = function() return wrk.format("GET", "/") end`;
const ROWS: Readonly<Record<string, string>> = {
  ...HTTP_ROWS,
  "health-service-20-stale": `request = function() return wrk.format("GET", "/v1/health/service/web?passing&stale") end`,
  "dns-over-https": `request = function() return wrk.format("GET", "/dns-query?name=web.service.consul&type=A") end`,
};
/** The rows that a replica can serve. */
const STALE = new Set(["kv-get-stale", "health-service-20-stale", "dns-over-https"]);
const chosen = flags.only?.split(",") ?? Object.keys(ROWS);
const unknown = chosen.filter((name) => !(name in ROWS));
if (unknown.length > 0) throw new Error(`unknown row ${unknown.join()}: choose from ${Object.keys(ROWS).join(", ")}`);

const empty = await start({ code: { "index.js": EMPTY } });
const code = await bundle();
const plain = await start({ code });
const replicated = await start({ code, bindings: { REPLICA_REGIONS: "weur" } });
try {
  for (const { worker } of chosen.some((name) => STALE.has(name)) ? [plain, replicated] : [plain]) {
    await worker.text("/v1/status/leader");
    await fill(worker.base);
  }
  // Warm the replica, since it only speeds up repeated reads.
  for (let key = 0; key < 1000 && chosen.includes("kv-get-stale"); key += 50)
    await Promise.all(Array.from({ length: 50 }, (_, at) => replicated.worker.text(`/v1/kv/bench/${key + at}?stale`)));
  for (const name of chosen) {
    // Measure the baseline right before each row, so that both see the same machine load.
    const floor = await wrk(empty.worker.base, ANYTHING, seconds);
    for (const one of STALE.has(name) ? [plain, replicated] : [plain]) {
      const beforeMs = processorMs(one.pid);
      const rate = await wrk(one.worker.base, ROWS[name] as string, seconds);
      const share = ((100 * rate) / floor).toFixed(0);
      const title = one === plain ? name : `${name}, replica`;
      const costUs = (1000 * (processorMs(one.pid) - beforeMs)) / (rate * seconds);
      console.log(
        `${title.padEnd(34)}${rate.toFixed(0).padStart(8)} a second, ${share} % of an empty object's ${floor.toFixed(0)}; ` +
          `${costUs.toFixed(0)} µs of processor time each`,
      );
    }
  }
} finally {
  for (const { worker } of [plain, replicated, empty]) await worker.stop();
}
