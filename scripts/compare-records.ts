// Writes the same random records to a real Consul and to an agent in this process. Reports where only one of them
// refuses, and where they read back differently. Consul needs ACLs, and must be one that you can throw away: its
// autopilot and CA settings are overwritten.
//
//   CONSUL_HTTP_TOKEN=<management token> node scripts/compare-records.ts http://127.0.0.1:8500 [--seed 1] [--rounds 4]
import { parseArgs } from "node:util";
import { Random } from "../src/util/random.ts";
import { type Change, changes, matters } from "../test/system/conformance/records/changes.ts";
import {
  type RecordKind,
  recordKinds,
  roundTrip,
  type Send,
  withNeeds,
} from "../test/system/conformance/records/kinds.ts";
import { startRecordAgent } from "../test/system/conformance/records/our-agent.ts";
import { type Fields, Grower } from "../test/system/conformance/records/random-records.ts";
import type { Place } from "../test/system/conformance/records/schema.ts";

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: { seed: { type: "string", default: "1" }, rounds: { type: "string", default: "4" } },
});
const [address = ""] = positionals;
const seed = Number(values.seed);
const rounds = Number(values.rounds);
if (!/^https?:\/\//.test(address)) throw new Error("Give Consul's address, such as http://127.0.0.1:8500.");
if (!Number.isInteger(seed) || !Number.isInteger(rounds) || rounds < 1)
  throw new Error("--seed and --rounds must be whole numbers, and --rounds at least 1.");

const consul: Send = async (method, path, body) => {
  const reply = await fetch(new URL(path, address), {
    method,
    headers: { "X-Consul-Token": process.env["CONSUL_HTTP_TOKEN"] ?? "" },
    ...(body && { body: JSON.stringify(body) }),
    signal: AbortSignal.timeout(30_000),
  }).catch((error: Error) => {
    // Consul closes the connection if a record makes its handler panic.
    if (body === undefined || (error.cause as { code?: string } | undefined)?.code !== "UND_ERR_SOCKET") throw error;
    return new Response("the connection was closed", { status: 500 });
  });
  return { status: reply.status, text: await reply.text() };
};

const HEADINGS = {
  weRefuse: "Only Proconsul refuses",
  weChange: "Proconsul changes what Consul reads back as written",
  consulRefuses: "Only Consul refuses",
  consulChanges: "Consul changes what was written, and Proconsul differs",
  empties: "One side omits an empty value",
};
type Finding = keyof typeof HEADINGS;

/** Each server makes these up, unless they were written. */
const GENERATED = /^(?:ID|AccessorID|SecretID|ExpirationTime|(?:Policies|Roles)\.\[\]\.ID)$/;
/** Our descriptions lack the fields that only Consul knows, so these are tried in every object. */
const FOREIGN = ["Namespace", "Partition", "SamenessGroup"];

const found = new Map<Finding, Map<string, { count: number; example: string }>>();
const recordCounts = new Map<Finding, number>();
const totals = { records: 0, bothAccept: 0, bothRefuse: 0 };

/** Counts one record. Each case is a summary, by which records are grouped, and an example. */
function note(finding: Finding, cases: [summary: string, example: string][]): void {
  if (cases.length === 0) return;
  recordCounts.set(finding, (recordCounts.get(finding) ?? 0) + 1);
  const groups = found.get(finding) ?? new Map<string, { count: number; example: string }>();
  found.set(finding, groups);
  for (const [summary, example] of cases) {
    const group = groups.get(summary) ?? { count: 0, example };
    groups.set(summary, {
      count: group.count + 1,
      example: example.length < group.example.length ? example : group.example,
    });
  }
}

const shown = (value: unknown): string => (JSON.stringify(value) ?? "nothing").slice(0, 400);
const summary = (refusal: string): string =>
  refusal
    .replaceAll(/\s+/g, " ")
    .replaceAll(/-?\b\d+\b/g, "N")
    .slice(0, 200);

const byText = (a: Fields, b: Fields): number => shown(a).localeCompare(shown(b));

function noteReads({ name }: RecordKind, written: Fields, ours: Fields, theirs: Fields): void {
  const byConsul = new Set(
    changes(written, theirs)
      .filter(matters)
      .map(({ place }) => place),
  );
  // Consul returns service identities in a random order.
  for (const each of [ours, theirs]) (each["ServiceIdentities"] as Fields[] | undefined)?.sort(byText);
  const findingOf = (change: Change): Finding => {
    if (!matters(change) && !matters({ ...change, from: change.to, to: change.from })) return "empties";
    return [...byConsul].some((place) => `${change.place}.`.startsWith(`${place}.`)) ? "consulChanges" : "weChange";
  };
  // Consul's gateway controller writes a `Status` at a time of its own.
  const differences = changes({ ...theirs, Status: null }, { ...ours, Status: null }).filter(
    ({ place }) => !GENERATED.test(place) || (place in written && !byConsul.has(place)),
  );
  for (const finding of new Set(differences.map(findingOf)))
    note(
      finding,
      differences
        .filter((change) => findingOf(change) === finding)
        .map(({ place, from, to }) => [`${name}: ${place}`, `Consul ${shown(from)}, Proconsul ${shown(to)}`]),
    );
}

/** Returns what Consul read back, if both accepted the record. */
async function compare(kind: RecordKind, record: Fields): Promise<Fields | null> {
  const [ours, theirs] = await Promise.all([roundTrip(agent.send, kind, record), roundTrip(consul, kind, record)]);
  totals.records++;
  if ("read" in ours && "read" in theirs) {
    totals.bothAccept++;
    noteReads(kind, record, ours.read, theirs.read);
    return theirs.read;
  }
  if ("refusal" in ours && "refusal" in theirs) totals.bothRefuse++;
  else if ("refusal" in ours) note("weRefuse", [[`${kind.name}: ${summary(ours.refusal)}`, shown(record)]]);
  else if ("refusal" in theirs) note("consulRefuses", [[`${kind.name}: ${summary(theirs.refusal)}`, shown(record)]]);
  return null;
}

function foreignPlaces(places: Place[]): Place[] {
  const objects = [[], ...places.filter(({ schema }) => schema.properties).map(({ steps }) => steps)];
  const schema = { type: "string", enum: ["default"] };
  return objects.flatMap((steps) => FOREIGN.map((name) => ({ steps: [...steps, name], schema })));
}

async function compareKind(kind: RecordKind, random: Random): Promise<void> {
  const grower = new Grower(kind, random);
  for (const example of kind.examples) {
    const read = await compare(kind, example);
    // Tools write back the config entries that they have read.
    if (read !== null && "Kind" in read) await compare(kind, { ...read, Hash: undefined });
  }
  for (const place of foreignPlaces(grower.places)) await compare(kind, grower.next(place, false));
  for (let round = 0; round < rounds; round++)
    for (const place of grower.places) {
      const record = grower.next(place, round % 2 === 1);
      if ((await compare(kind, record)) !== null) grower.keep(record);
    }
}

async function requireUnused(): Promise<void> {
  const tokens = await consul("GET", "/v1/acl/tokens");
  if (tokens.status !== 200)
    throw new Error(`Consul needs ACLs, and CONSUL_HTTP_TOKEN a management token: ${tokens.text}`);
  for (const path of [
    "/v1/query",
    ...kinds.flatMap(({ name, examples }) => ("Kind" in examples[0]! ? `/v1/config/${name}` : [])),
  ])
    if ((await consul("GET", path)).text.trim() !== "[]")
      throw new Error(`${path} is not empty. Use a new Consul, because this script overwrites and deletes records.`);
}

const kinds = await recordKinds();
await requireUnused();
const agent = await startRecordAgent();
for (const kind of kinds)
  await withNeeds(consul, kind.needs, () =>
    withNeeds(agent.send, kind.needs, () => compareKind(kind, new Random(seed))),
  );
await agent.stop();

for (const [finding, heading] of Object.entries(HEADINGS) as [Finding, string][]) {
  console.log(`\n## ${heading}: ${recordCounts.get(finding) ?? 0} records`);
  for (const [what, { count, example }] of found.get(finding) ?? []) console.log(`${count} × ${what}\n    ${example}`);
}
console.log(`\n${totals.records} records. Both accept ${totals.bothAccept}, and both refuse ${totals.bothRefuse}.`);
