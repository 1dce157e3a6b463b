// Runs one trial of one side, in the network namespace that main.ts has made for it, and sends back the figures.
import { execFileSync } from "node:child_process";
import { setPriority } from "node:os";
import { monitorEventLoopDelay } from "node:perf_hooks";
import { SmallDatacenter } from "./datacenter.ts";
import { overload } from "./overload.ts";
import type { Figures, Order } from "./settings.ts";
import { burst, day, idle, snapshot } from "./trials.ts";
import { urls } from "./urls.ts";

const SAMPLE_MS = 20;

const order = JSON.parse(process.argv[2]!) as Order;
process.on("disconnect", () => process.exit(1));
execFileSync("ip", ["link", "set", "lo", "up"]);
const datacenter = new SmallDatacenter(order);
// The callers, the checked services and the supervisors stand for other machines, so they go before the agents.
setPriority(-10);

const { cpu, server, client } = order.settings;
const figures: Figures = {
  "limits: millicores, server MiB, client MiB": [cpu, server, client].map((limit) => limit || "none").join(", "),
};
const delays = monitorEventLoopDelay({ resolution: SAMPLE_MS });
delays.enable();
try {
  await datacenter.form();
  await { overload, day, idle, burst, snapshot, urls }[order.trial](datacenter, figures);
} catch (error) {
  figures["error"] = (error as Error).message;
}
figures["kills and crashes since the start"] = datacenter.deaths;
figures["own delay, 99th percentile, ms"] = delays.percentile(99) / 1e6 - SAMPLE_MS;
await Promise.all(datacenter.all.map((each) => each.stop()));
process.send!(figures, () => process.exit(0));
