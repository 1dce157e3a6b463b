// Moves a datacenter from a real Consul to Proconsul and on to a new Consul, by snapshots. At each stop it compares the
// answers, and uses the indexes, sessions and tokens from before.
import assert from "node:assert/strict";
import { certificate } from "../../../support/certificate.ts";
import { eventually } from "../../../support/eventually.ts";
import { type Lab, type LabAgent } from "./lab.ts";
import { answersOf, APP_TOKEN, type Ask, differences, fillKeys, fillSample } from "./sample.ts";

/**
 * Differences that Consul 1.7 causes. It stores no node indexes, and gives the whole catalog new indexes at any restore.
 * Its intentions have their own indexes and hashes, while ours share those of their entry.
 */
const CHANGED_BY_OLD_CONSUL = /^(?:health|catalog|connect)\/\S*\.(?:CreateIndex|ModifyIndex|Hash):/;

/** A lock and the token of its holder. */
interface Holder {
  key: string;
  session: string;
  token: string;
}

async function addHolder(ask: Ask, key: string): Promise<Holder> {
  const { SecretID: token } = await ask("PUT", "/v1/acl/token", { Policies: [{ Name: "holder" }] });
  const { ID: session } = await ask("PUT", "/v1/session/create", { Node: "Node-0", NodeChecks: ["disk"], TTL: "1h" });
  assert.equal(await ask("PUT", `/v1/kv/${key}?acquire=${session}`, "held", token), true);
  return { key, session, token };
}

async function useOldState(
  { ask, name }: LabAgent,
  holders: readonly Holder[],
  casKey: string,
  cas: number,
  lastIndex: number,
) {
  for (const [at, { key, session, token }] of holders.entries()) {
    assert.equal((await ask("PUT", `/v1/session/renew/${session}`, undefined, token))[0].ID, session);
    assert.equal(await ask("PUT", `/v1/kv/${key}?acquire=${holders.at(at - 1)!.session}`, "", token), false);
    assert.equal(await ask("PUT", `/v1/kv/${key}?acquire=${session}`, name, token), true);
  }
  assert.equal(await ask("PUT", "/v1/kv/app/visited", name, APP_TOKEN), true);
  await assert.rejects(ask("PUT", "/v1/kv/other", name, APP_TOKEN), /403/);
  await assert.rejects(ask("PUT", "/v1/acl/bootstrap"), /no longer allowed/);
  assert.equal(await ask("PUT", `/v1/kv/${casKey}?cas=${cas - 1}`, name), false);
  assert.equal(await ask("PUT", `/v1/kv/${casKey}?cas=${cas}`, name), true);
  assert.ok((await indexOf(ask, casKey)) > lastIndex, "indexes go on above those of the previous stop");
}

/** Each of these crashes Consul 1.7 if it reaches a snapshot. */
async function addWhatCrashesConsul(ask: Ask): Promise<void> {
  await ask("PUT", "/v1/config", { Kind: "mesh" });
  await ask("PUT", "/v1/config", { Kind: "proxy-defaults", Name: "global", Config: { protocol: "http", a: null } });
  await ask("PUT", "/v1/catalog/register", {
    Node: "odd",
    Address: "192.0.2.99",
    Service: { Service: "gateway", Kind: "mesh-gateway", Port: 1, Meta: { "consul-wan-federation": "1" } },
    Check: { Name: "odd", Definition: { OutputMaxSize: -1 } },
  });
  for (const [Name, Regexp, Service] of [
    ["a", "", "${"],
    ["b", "(?<name>b)", "b"],
    ["c", "", `\${match(${"9".repeat(20)})}`],
  ])
    await ask("POST", "/v1/query", { Name, Template: { Type: "name_prefix_match", Regexp }, Service: { Service } });
}

const indexOf = async (ask: Ask, key: string): Promise<number> => (await ask("GET", `/v1/kv/${key}`))[0].ModifyIndex;

/** @param keys at least 2. There is also a lock, a session and a token for every 100 keys. */
export async function roundTrip(lab: Lab, keys: number, print: (line: string) => void): Promise<void> {
  const timed = async (what: string, step: Promise<string>): Promise<void> => {
    const startMs = performance.now();
    const output = (await step).trim().replaceAll(/\s*\n\s*/g, " | ");
    print(`${what}: ${Math.round(performance.now() - startMs)} ms (${output})`);
  };
  const unexpected = (...pair: [unknown, unknown]): string[] =>
    differences(...pair)
      .filter((line) => !CHANGED_BY_OLD_CONSUL.test(line))
      .slice(0, 20);
  const connect = { enabled: true };
  const [first, here, second] = await Promise.all([
    lab.server("consul", "first", { connect }),
    lab.server("proconsul", "here", { connect }),
    lab.server("consul", "second", { connect }),
  ]);
  const there = lab.path("there.snap");
  const back = lab.path("back.snap");
  const untouched = lab.path("untouched.snap");

  await fillSample(first.ask, certificate().cert);
  await fillKeys(first.ask, keys);
  const Rules = 'key_prefix "held/" { policy = "write" }\nsession_prefix "" { policy = "write" }';
  await first.ask("PUT", "/v1/acl/policy", { Name: "holder", Rules });
  const holders: Holder[] = [];
  while (holders.length < Math.max(2, keys / 100)) holders.push(await addHolder(first.ask, `held/${holders.length}`));
  await eventually("the coordinate is stored", () => first.ask("GET", "/v1/coordinate/node/edge"));
  const original = await answersOf(first.ask);
  const cas = await indexOf(first.ask, "bulk/0");
  print(`${keys} keys; ${holders.length} locks, sessions and tokens`);

  await timed("saved by Consul", first.run("consul", "snapshot", "save", there));
  await timed("restored here by Consul's command", here.run("consul", "snapshot", "restore", there));
  assert.deepEqual(unexpected(original, await answersOf(here.ask)), []);
  const save = (file: string) => here.run("proconsul", "snapshot", "save", "-format=consul", `-base=${there}`, file);
  await timed("saved for Consul", save(untouched));
  await timed("restored by a new Consul", second.run("consul", "snapshot", "restore", untouched));
  const returned = await answersOf(second.ask);
  assert.deepEqual([...unexpected(original, returned), ...unexpected(returned, original)], []);
  assert.deepEqual(await second.ask("GET", "/v1/connect/ca/roots"), await first.ask("GET", "/v1/connect/ca/roots"));

  // Once more, with rows that were written here.
  await useOldState(here, holders, "bulk/0", cas, await indexOf(first.ask, holders.at(-1)!.key));
  holders.push(await addHolder(here.ask, "held/here"));
  await here.ask("DELETE", "/v1/kv/upper");
  await here.ask("PUT", "/v1/connect/intentions/exact?source=a&destination=b", { Action: "allow" });
  await addWhatCrashesConsul(here.ask);
  await timed("changed here and saved again", save(back));
  await timed("restored by Consul", second.run("consul", "snapshot", "restore", back));
  for (const path of ["/v1/kv/?recurse", "/v1/session/list"])
    assert.deepEqual(unexpected(await here.ask("GET", path), await second.ask("GET", path)), []);
  assert.equal((await second.ask("GET", "/v1/connect/intentions/check?source=a&destination=b")).Allowed, true);
  await useOldState(second, holders, "bulk/1", cas, await indexOf(here.ask, "held/here"));
  print("The answers are the same. Old indexes, sessions, locks and tokens work on both sides.");
}
