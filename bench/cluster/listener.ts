// Measures the CPU time per trivial request of the Node HTTP listener. Compares parsing plain requests directly from
// the socket with using `node:http` for all. The load runs in another process, so its time is not counted.
//   node bench/cluster/listener.ts [--rounds 3] [--seconds 3]        (needs wrk)
import { parseArgs } from "node:util";
import { type Handle, listenHttp, listenNodeHttp } from "../../runtimes/node/http.ts";
import { TRUE } from "../../src/http/reply.ts";
import { wrk } from "../agent/load.ts";
import { ROWS } from "./rows.ts";

const { values: flags } = parseArgs({
  options: { rounds: { type: "string", default: "3" }, seconds: { type: "string", default: "3" } },
});
const seconds = Number(flags.seconds);
let answered = 0;
const handle: Handle = (request) => {
  answered += 1;
  return request.method === "GET" ? TRUE : request.body(1024).then(() => TRUE);
};

const LISTENERS = { plain: listenHttp, "node:http": listenNodeHttp };
const costs = new Map<string, number[]>();
// The first round warms up.
for (let round = 0; round <= Number(flags.rounds); round += 1)
  for (const [method, row] of [
    ["PUT", "put-leader"],
    ["GET", "get-leader"],
  ] as const)
    for (const [name, listen] of Object.entries(LISTENERS)) {
      const listener = await listen(handle, { address: "127.0.0.1", port: 0, connectionsPerClientMax: 0 });
      answered = 0;
      const before = process.cpuUsage();
      const { script } = ROWS[row] as { script: string };
      await wrk(`http://127.0.0.1:${listener.port}`, script, seconds, { connections: 64, core: null });
      const { user, system } = process.cpuUsage(before);
      await listener.close();
      const what = `${method}, ${name}`;
      if (round > 0) costs.set(what, [...(costs.get(what) ?? []), (user + system) / answered]);
    }
for (const [what, each] of costs) {
  each.sort((a, b) => a - b);
  console.log(
    `${what.padEnd(26)}${(each[0] as number).toFixed(1).padStart(8)} µs minimum, median ${(each[each.length >> 1] as number).toFixed(1)}`,
  );
}
