// What is written is read back equal, for every kind of record. `scripts/compare-records.ts` writes the same records to
// a real Consul.
// Runner: repeats
import assert from "node:assert/strict";
import { test } from "node:test";
import { Random } from "../../../src/util/random.ts";
import { changes, matters } from "./records/changes.ts";
import { recordKinds, roundTrip, withNeeds } from "./records/kinds.ts";
import { inStoredOrder, isNormalised } from "./records/normalised.ts";
import { startRecordAgent } from "./records/our-agent.ts";
import { type Fields, Grower } from "./records/random-records.ts";

const SEED = Number(process.env["SEED"] ?? 1);
const TRIES_MAX = 50;

/** Places that take no made-up value: fixed names, keys, references to other records, and what must stay empty. */
const FIXED = [
  /^(?:proxy-defaults|mesh|exported-services): Name$/,
  /^service-defaults: UpstreamConfig.Defaults.Name$/,
  /^inline-certificate: (?:Certificate|PrivateKey)$/,
  /auth-method: (?:Type|Config.CACert)$/,
  /: (?:ID|AuthMethod|Session|SourcePeer|Roles....ID|State...)$/,
  /^prepared query: .*(?:Peer|SamenessGroup)$/,
  /^intention by (?:name: Meta...|ID: Permissions)$/,
];

for (const kind of await recordKinds())
  test(`${kind.name}: records are read back as they were written`, async () => {
    const agent = await startRecordAgent();
    const grower = new Grower(kind, new Random(SEED));
    const isStored = async (record: Fields): Promise<boolean> => {
      const outcome = await roundTrip(agent.send, kind, record);
      if ("refusal" in outcome) return false;
      const changed = changes(inStoredOrder(record), outcome.read).filter(
        (change) => matters(change) && !isNormalised(kind.name, change),
      );
      if (changed.length > 0) assert.fail(`${JSON.stringify(changed)} in ${JSON.stringify(record)}`);
      grower.keep(record);
      return true;
    };
    try {
      await withNeeds(agent.send, kind.needs, async () => {
        for (const example of kind.examples) assert.ok(await isStored(example), JSON.stringify(example));
        for (const [at, place] of grower.places.entries()) {
          // To stay quick, only lists and every third place get an odd value.
          if (place.schema.type === "array" || (at + SEED) % 3 === 0) await isStored(grower.next(place, true));
          const name = `${kind.name}: ${place.steps.join(".")}`;
          // An object is filled through its own places.
          if (place.schema.type === "object" || FIXED.some((pattern) => pattern.test(name))) continue;
          for (let tries = 1; !(await isStored(grower.next(place, false))); tries++)
            assert.ok(tries < TRIES_MAX, `${name} is always refused: add an example or a hint in records/`);
        }
      });
    } finally {
      await agent.stop();
    }
  });
