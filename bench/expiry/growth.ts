// A durable server's memory and disk while a million keys with new names expire. It takes 34 minutes, because the
// tombstones of the first keys stay for 15. A lasting key is written now and then, and must keep its whole history.
//   npm run build && node bench/expiry/growth.ts [--runtime node] [--keys 1000000] [--rate 500]
import { execFileSync } from "node:child_process";
import { randomBytes, randomUUID } from "node:crypto";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import { root } from "../../test/support/suites.ts";
import { residentMiB } from "../agent/load.ts";
import { probed, Started } from "../churn/agents.ts";

const { values: flags } = parseArgs({
  options: {
    runtime: { type: "string", default: "node" },
    keys: { type: "string", default: "1000000" },
    rate: { type: "string", default: "500" },
  },
});
const keys = Number(flags.keys);
const rate = Number(flags.rate);
const AT_ONCE = 50;
const REPORTS = 10;

const server = await Started.start(probed([flags.runtime, join(root, "dist/cli.js")]));
try {
  const startedMs = performance.now();
  for (let report = 1, written = 0; report <= REPORTS; report++) {
    await server.send("PUT", "/v1/kv/lasting", String(report));
    for (; written < (keys * report) / REPORTS; written += AT_ONCE) {
      await sleep(Math.max(0, startedMs + (1000 * written) / rate - performance.now()));
      const put = (): Promise<string> =>
        server.send("PUT", `/v1/kv/logins/${randomUUID()}?ttl=30s`, randomBytes(250).toString("hex"));
      await Promise.all(Array.from({ length: AT_ONCE }, put));
    }
    const minutes = Math.round((performance.now() - startedMs) / 60_000);
    const diskMiB = Number.parseInt(execFileSync("du", ["-sm", server.folder], { encoding: "utf8" }));
    const [resident, live] = [residentMiB(server.pid), await server.keptMiB()].map(Math.round);
    console.log(`${written} keys, ${minutes} min: ${resident} MiB resident, ${live} live, ${diskMiB} on disk`);
  }
  const { Rows } = JSON.parse(await server.send("GET", "/v1/history/kv/lasting")) as { Rows: unknown[] };
  console.log(`the lasting key's history has ${Rows.length} of its ${REPORTS} writes`);
} finally {
  await server.end();
}
