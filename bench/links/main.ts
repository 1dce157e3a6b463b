// Thin and distant links, with real packets, beside Consul. It needs root and /dev/net/tun.
//   node bench/links/main.ts --side consul=consul --side "node=node $PWD/dist/cli.js" [--only far-write,restore]
// The sides of a trial run at the same time, unless they would then wait for the processor and not for their links.
import { parseArgs } from "node:util";
import { skipWithoutLinks } from "../../test/system/slow-links/links.ts";
import { Site } from "./site.ts";
import { BUSY_TRIALS, TRIALS } from "./trials.ts";

const { values } = parseArgs({ options: { side: { type: "string", multiple: true }, only: { type: "string" } } });
const sides = (values.side ?? []).map((side) => ({
  name: side.slice(0, side.indexOf("=")),
  command: side.slice(side.indexOf("=") + 1).split(" "),
}));
const names = values.only?.split(",") ?? Object.keys(TRIALS);
if (sides.length === 0) throw new Error("name at least one program with --side name=command");
if (names.some((name) => !(name in TRIALS))) throw new Error(`the trials are ${Object.keys(TRIALS).join(", ")}`);
const obstacle = skipWithoutLinks();
if (obstacle) throw new Error(obstacle);

async function measure(name: string, command: readonly string[]): Promise<number | null> {
  const site = await Site.open(command);
  try {
    return await TRIALS[name]!(site);
  } catch (error) {
    console.error(`${name} with ${command.join(" ")}: ${(error as Error).message}`);
    return null;
  } finally {
    await site.close();
  }
}

console.log(`| trial | ${sides.map(({ name }) => name).join(" | ")} |`);
for (const name of names) {
  const figures: (number | null)[] = [];
  if (BUSY_TRIALS.includes(name)) for (const { command } of sides) figures.push(await measure(name, command));
  else figures.push(...(await Promise.all(sides.map(({ command }) => measure(name, command)))));
  const [first] = figures;
  const cells = figures.map((figure, at) => {
    if (figure === null) return "fails";
    return `${Number(figure.toPrecision(3))}${at > 0 && first ? ` (${(figure / first).toFixed(2)})` : ""}`;
  });
  console.log(`| ${name} | ${cells.join(" | ")} |`);
}
