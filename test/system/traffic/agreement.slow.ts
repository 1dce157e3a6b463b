// The edge client, gRPC and an Envoy sidecar send the same requests to the same instances. TRAFFIC_CHAINS sets the
// number of random chains, and TRAFFIC_SEED the first seed.
import assert from "node:assert/strict";
import { test } from "node:test";
import { envoyUnavailable } from "../../support/envoy.ts";
import { type CaseRequest, cases } from "./cases.ts";
import { startClients } from "./clients.ts";
import { randomCase } from "./random-cases.ts";
import { type Caller, judge, margin, SAMPLES, tally } from "./stage.ts";

const CHAINS = Number(process.env.TRAFFIC_CHAINS ?? 8);
const FIRST_SEED = Number(process.env.TRAFFIC_SEED ?? 1);
/** One agent and one Envoy serve this many random chains. */
const BATCH = 50;
/** The smallest share of a random chain is 2%. One client's calls all miss it once in 10^17 times. */
const SAMPLES_MAX = 2000;

type Tallies = Map<string, Map<string, number>>;
const namesIn = (tallies: Tallies): Set<string> =>
  new Set([...tallies.values()].flatMap((counts) => [...counts.keys()]));

/** Returns the names that the request reaches. `measured` has those whose shares were compared before. */
async function compare(
  clients: Map<string, Caller>,
  request: CaseRequest,
  measured: Set<string>,
  what: string,
): Promise<string> {
  const tallies: Tallies = new Map([...clients.keys()].map((name) => [name, new Map()]));
  let count = 0;
  const sample = async (more: number): Promise<void> => {
    await Promise.all([...clients].map(([name, call]) => tally(call, request, more, tallies.get(name))));
    count += more;
  };
  const isSame = (): boolean => [...tallies.values()].every(({ size }) => size === namesIn(tallies).size);
  const shown = (): string =>
    `${what}: ${JSON.stringify(request)}: ${JSON.stringify([...tallies].map(([name, counts]) => [name, ...counts]))}`;
  await sample(10);
  for (let more = 10; !isSame() && more < SAMPLES_MAX; more *= 2) await sample(more);
  assert.ok(isSame(), shown());
  const names = [...namesIn(tallies)].sort();
  if (names.length > 1 && !measured.has(names.join())) {
    measured.add(names.join());
    await sample(SAMPLES);
    for (const name of names) {
      const shares = [...tallies.values()].map((counts) => counts.get(name)! / count);
      const mean = shares.reduce((sum, share) => sum + share) / shares.length;
      // The difference of two samples varies as much as one sample of half their size.
      assert.ok(Math.max(...shares) - Math.min(...shares) <= margin(mean, count / 2), shown());
    }
  }
  return names.join();
}

for (let first = 0; first < CHAINS; first += BATCH) {
  const table = first === 0 ? cases : [];
  const random = Array.from({ length: Math.min(BATCH, CHAINS - first) }, (_, at) =>
    randomCase(FIRST_SEED + first + at),
  );
  const title = `${table.length} cases of the table, and ${random.length} random chains from seed ${FIRST_SEED + first}`;
  test(`the edge client, gRPC and Envoy agree on ${title}`, { skip: envoyUnavailable() }, async (t) => {
    const all = [...table, ...random];
    const clientsFor = await startClients(t, all);
    const counts: Record<string, number> = {};
    const count = (name: string): void => void (counts[name] = (counts[name] ?? 0) + 1);
    const faults: string[] = [];
    const note = (error: Error): void => void faults.push(error.message);
    for (const [at, { name, requests, entries, instances }] of all.entries()) {
      const measured = new Set<string>();
      const reached = new Set<string | void>();
      const before = faults.length;
      for (const request of requests) {
        const clients = clientsFor(at, request);
        for (const who of clients.keys()) count(`${at < table.length ? "table" : "random"} requests by ${who}`);
        if (at >= table.length) reached.add(await compare(clients, request, measured, name).catch(note));
        else await Promise.all([...clients].map(([who, call]) => judge(call, request, `${who}, ${name}`).catch(note)));
      }
      if (faults.length > before) faults.push(JSON.stringify({ entries, instances }));
      if (reached.size > 1) count("random chains whose requests part ways");
      if (measured.size > 0) count("random chains with shares");
    }
    t.diagnostic(JSON.stringify(counts));
    assert.ok(faults.length === 0, faults.join("\n"));
    assert.ok(counts["random chains whose requests part ways"] >= random.length / 4, "the chains are too simple");
  });
}
