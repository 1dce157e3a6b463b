// Measures the time from the start of a write until a reader in `changes()` has it, at a real agent. With the path of
// another version's client, both take turns and the ratio is printed. The clients run on this script's runtime.
//   node bench/client/change-to-reader.ts [../other/dist/client.js]
import { pathToFileURL } from "node:url";
import * as current from "../../src/client/index.ts";
import { startAgent } from "../../test/support/process.ts";

const ROUNDS = 1_000;
const WARM_UP_ROUNDS = 300;
/** The rounds change at most this many different keys. */
const CHANGED_MAX = 150;

const [otherPath] = process.argv.slice(2);
const versions = [current];
if (otherPath) versions.push((await import(pathToFileURL(otherPath).href)) as typeof current);
const agent = await startAgent({ config: { log_level: "error" } });

/** Follows `count` keys. Its `change` writes one of them, and returns the milliseconds until that is read. */
async function reader(
  { createClient, text }: typeof current,
  prefix: string,
  count: number,
): Promise<{ change(round: number): Promise<number>; close(): Promise<void> }> {
  const client = createClient({ address: agent.base });
  const loops: AsyncGenerator<current.Lookup<string | null>, void>[] = [];
  for (let at = 0; at < count; at++) {
    loops.push(client.kv.follow(prefix + at, text).changes());
    await loops[at]!.next();
  }
  return {
    async change(round) {
      const at = round % Math.min(count, CHANGED_MAX);
      const start = performance.now();
      const written = agent.send("PUT", `/v1/kv/${prefix}${at}`, `${round}`);
      const { value } = await loops[at]!.next();
      const ms = performance.now() - start;
      if (value?.value !== `${round}`) throw new Error(`read ${value?.value} in round ${round}`);
      await written;
      return ms;
    },
    close: () => client.close(),
  };
}

try {
  for (const count of [1, 100, 1_000]) {
    const readers = await Promise.all(versions.map((version, at) => reader(version, `${count}/${at}/`, count)));
    const times = readers.map((): number[] => []);
    for (let round = 0; round < WARM_UP_ROUNDS + ROUNDS; round++)
      for (const [at, each] of readers.entries()) times[at]!.push(await each.change(round));
    await Promise.all(readers.map((each) => each.close()));
    const [own, other] = times.map((all) => all.slice(WARM_UP_ROUNDS).sort((a, b) => a - b)[ROUNDS / 2]);
    const beside = other ? `; the other ${other.toFixed(2)} ms; ratio ${(own! / other).toFixed(2)}` : "";
    console.log(`${count} keys: median ${own!.toFixed(2)} ms${beside}`);
  }
} finally {
  await agent.terminate();
}
