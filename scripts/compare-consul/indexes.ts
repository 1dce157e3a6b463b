// Makes the same random writes on both agents, and reads every blocking route after each. Where Consul's index has
// moved, ours must have. Where Consul's blocked request has returned, ours must have.
import { generateKeyPairSync, randomUUID } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import { Random } from "../../src/util/random.ts";
import { type Comparison, withAgents } from "./agents.ts";
import { Findings } from "./index-findings.ts";
import { questions } from "./index-questions.ts";
import { Side } from "./index-side.ts";
import { randomWrites, type Write } from "./index-writes.ts";

/** The time for blocked requests to arrive, or to return. */
const TRAVEL_MS = 60;
/** Both agents finish these writes after their reply. */
const LATE = /agent|maintenance|coordinate|event|authority|config/;
const LATE_MS = 400;

async function compare(ours: Side, consul: Side, writes: Iterator<Write, never>, steps: number): Promise<number> {
  const all = questions();
  const findings = new Findings(all);
  let [ourLast, theirLast] = await Promise.all([ours.read(all), consul.read(all)]);
  for (let step = 1; step <= steps; step++) {
    ours.block(ourLast);
    consul.block(theirLast);
    await sleep(step === 1 ? LATE_MS : TRAVEL_MS);
    // Some routes answer at once whatever the index is.
    const unheld = new Set(consul.returned);
    const write = writes.next().value;
    const [weAccept, theyAccept] = await Promise.all([ours.write(write), consul.write(write)]);
    await sleep(LATE.test(write.kind) ? LATE_MS : 0);
    const theirNow = await consul.read(all);
    const theyReturned = new Set([...consul.returned].filter((each) => !unheld.has(each)));
    const ourNow = await ours.read(all);
    if ([...theyReturned].some((each) => !ours.returned.has(each))) await sleep(TRAVEL_MS);
    findings.add(step, write, {
      ours: { before: ourLast, after: ourNow, returned: ours.returned, isAccepted: weAccept },
      consul: { before: theirLast, after: theirNow, returned: theyReturned, isAccepted: theyAccept },
    });
    [ourLast, theirLast] = [ourNow, theirNow];
  }
  return findings.print();
}

/** The comparison of indexes. */
export const compareIndexes: Comparison = ({ runtime, seed, steps }) => {
  const token = randomUUID();
  const config = {
    acl: { enabled: true, default_policy: "allow", tokens: { master: token, agent: token } },
    limits: { http_max_conns_per_client: 2000 },
    connect: { enabled: true },
  };
  const { publicKey } = generateKeyPairSync("ec", { namedCurve: "P-256" });
  const writes = randomWrites(new Random(seed), publicKey.export({ type: "spki", format: "pem" }) as string);
  return withAgents(runtime, { config, token }, async (agents) => {
    const ours = new Side(agents.ours.base, token);
    const consul = new Side(agents.consul.base, token);
    try {
      // Both still write as they set up their CA and their own node.
      await sleep(3000);
      return await compare(ours, consul, writes, steps);
    } finally {
      ours.close();
      consul.close();
    }
  });
};
