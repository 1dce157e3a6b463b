// Agents with little CPU time and memory: overload, an ordinary day, bursts and snapshots. The limits are a model, and
// ../README.md has the method. It needs root.
//   node bench/small/main.ts --side consul=consul --side "node=node $PWD/dist/cli.js" [--set node:client=128]
//     [--only overload:kind=dns+large:at=server,day:seconds=3600] [--unlimited] [--in-turn] [--logs FOLDER]
import { spawn } from "node:child_process";
import { once } from "node:events";
import { join, resolve } from "node:path";
import { parseArgs } from "node:util";
import { sidesOf, TURN_FLAGS } from "../turns.ts";
import { type Figures, type Order, settingsOf, type TrialName, variantsOf } from "./settings.ts";

const { values: flags } = parseArgs({
  options: {
    side: TURN_FLAGS.side,
    set: { type: "string", multiple: true, default: [] },
    only: { type: "string", default: "overload:kind=dns+read+write+large,day,burst:kind=read+write,snapshot" },
    unlimited: { type: "boolean" },
    "in-turn": { type: "boolean" },
    logs: { type: "string" },
  },
});
const sides = sidesOf({ side: flags.side, runtimes: "" });
const ownPairs = flags.set.map((each) => each.split(":"));
if (sides.size === 0) throw new Error("Name at least one program with --side name=command.");
for (const [side] of ownPairs) if (!sides.has(side!)) throw new Error(`No side is named ${side}.`);

function ordersOf(label: string): Order[] {
  const [trial, ...pairs] = label.split(":");
  return [...sides].map(([side, command]) => ({
    trial: trial as TrialName,
    command: command!.split(" "),
    settings: settingsOf(trial!, [
      ...pairs,
      ...ownPairs.flatMap(([name, ...own]) => (name === side ? own : [])),
      ...(flags.unlimited ? ["cpu=0", "server=0", "client=0"] : []),
    ]),
    logs: flags.logs && resolve(flags.logs, label, side),
  }));
}

/** Each side has its own network and its own callers, so that a fast one does not delay the others' requests. */
async function measure(order: Order): Promise<Figures> {
  const words = ["--net", process.execPath, join(import.meta.dirname, "side.ts"), JSON.stringify(order)];
  const child = spawn("unshare", words, { stdio: ["ignore", "ignore", "inherit", "ipc"] });
  let figures: Figures = { error: "no result" };
  child.on("message", (message) => (figures = message as Figures));
  await once(child, "close");
  if ("error" in figures) process.exitCode = 1;
  return figures;
}

function cell(figure: Figures[string] | undefined): string {
  if (typeof figure !== "number") return figure?.replaceAll(/[\s|]+/g, " ").slice(0, 200) ?? "–";
  return figure.toLocaleString("en", { maximumFractionDigits: figure < 10 ? 2 : 0 });
}

function printTable(label: string, columns: readonly Figures[]): void {
  const head = [label, ...sides.keys()];
  // A side that failed has fewer rows, so the fullest sets their order.
  const lists = columns.map(Object.keys).toSorted((a, b) => b.length - a.length);
  const names = [...new Set(lists.flat())];
  const rows = names.map((name) => [name, ...columns.map((figures) => cell(figures[name]))]);
  for (const row of [head, head.map(() => "---"), ...rows]) console.log(`| ${row.join(" | ")} |`);
  console.log();
}

// A mistake in the last label shows before the first trial.
const plan = flags.only
  .split(",")
  .flatMap(variantsOf)
  .map((label) => ({ label, orders: ordersOf(label) }));
for (const { label, orders } of plan) {
  const columns: Figures[] = [];
  if (flags["in-turn"]) for (const order of orders) columns.push(await measure(order));
  else columns.push(...(await Promise.all(orders.map(measure))));
  printTable(label, columns);
}
