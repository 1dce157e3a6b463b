// The days of troubleshooting.md on which another datacenter does not answer.
import assert from "node:assert/strict";
import type { Machine } from "../../features/init/machines.ts";
import type { Day } from "./day.ts";
import { neighbour, reloadWith, restartWith, says, untilSays, untilWorks } from "./mishaps.ts";
import type { Site } from "./site.ts";

const PUT_FAR = "proconsul kv put -datacenter=dc2 far 1";
const WRITE_ENTRY = `echo '{"Kind":"service-defaults","Name":"app"}' | proconsul config write -`;
const OUT_OF_DATE = "the configured primary_datacenter is out of date";
const GATEWAY_TOKEN = "gateway-7Qm2pVx0-Lk39";

const cutOff = (site: Site): void => site.network.isolate(site.placeOf("s1"));

/** Sets up the first server of dc2, with an invitation from dc1. */
async function secondDatacenter(site: Site): Promise<Machine> {
  const s1 = site.at("s1");
  const far = await neighbour(site, "far1");
  await untilSays(site, s1, PUT_FAR, "No path to datacenter");
  await site.init(far, (await site.type(s1, "proconsul invite create -datacenter=dc2")).trim());
  site.start(far);
  await untilSays(site, s1, "proconsul catalog datacenters", "dc2");
  await untilWorks(site, s1, PUT_FAR);
  return far;
}

async function serverIsOff(site: Site, far: Machine): Promise<void> {
  await far.kill();
  await untilSays(site, site.at("s1"), PUT_FAR, "Remote DC has no server currently reachable");
  site.start(far);
  await untilWorks(site, site.at("s1"), PUT_FAR);
}

async function linkBreaksInWrite(site: Site, far: Machine): Promise<void> {
  const s1 = site.at("s1");
  far.signal("SIGSTOP");
  await untilSays(site, s1, "proconsul kv put -datacenter=dc2 unsure 1", "The write may have been done there");
  far.signal("SIGCONT");
  await untilWorks(site, s1, "proconsul kv get -datacenter=dc2 -keys unsure");
}

async function quorumIsLost(site: Site, far: Machine): Promise<void> {
  const s1 = site.at("s1");
  const second = await neighbour(site, "far2");
  await restartWith(site, far, 'autopilot { server_stabilization_time = "1s" }');
  await untilWorks(site, far, "proconsul invite create -server > invitation");
  await site.init(second, (await site.type(far, "cat invitation")).trim());
  site.start(second);
  await untilWorks(site, far, "proconsul operator raft list-peers | grep -q 'far2.*true'");
  await second.kill();
  await untilSays(site, s1, PUT_FAR, "No cluster leader in datacenter");
  await untilWorks(site, far, "proconsul operator raft recover");
  await untilWorks(site, s1, PUT_FAR);
}

async function keysAreReplicated(site: Site, far: Machine): Promise<void> {
  const s1 = site.at("s1");
  const twoWay = (from: string) => `{ from = "${from}", prefix = "both/", mode = "two-way" }`;
  await reloadWith(site, far, `kv_replication = [{ from = "dc1", prefix = "shared/" }, ${twoWay("dc1")}]`);
  const created = await site.type(
    s1,
    `proconsul acl policy create -name both -rules 'key_prefix "both/" { policy = "read" }' > /dev/null
     proconsul acl token create -policy-name both -format=json`,
  );
  const token = `acl { tokens { replication = "${JSON.parse(created).SecretID}" } }`;
  await reloadWith(site, s1, `kv_replication = [${twoWay("dc2")}]\n${token}`);
  await untilSays(site, far, "proconsul kv put shared/a here", "is a copy of");
  await site.type(s1, "proconsul kv put shared/a there");
  await untilSays(site, far, "proconsul kv get shared/a", "there");

  cutOff(site);
  await site.type(s1, "proconsul kv put both/a earlier");
  await untilWorks(site, far, "proconsul kv put both/a later");
  await untilSays(site, far, WRITE_ENTRY, "this write belongs in the primary datacenter");
  site.network.heal();
  await untilWorks(site, far, WRITE_ENTRY);
  await untilSays(site, s1, "proconsul kv get both/a", "later");
  await s1.until("one side warns", () => (s1.log + far.log).includes("keys were written in two datacenters at once"));
}

async function primaryHasMoved(site: Site): Promise<void> {
  const s1 = site.at("s1");
  const move = "proconsul operator primary move dc2";
  // The token for the keys could not copy ACLs.
  await reloadWith(site, s1, "");
  await untilWorks(site, s1, move);
  await site.restart(s1);
  await says(s1, new RegExp(OUT_OF_DATE));
  await restartWith(site, s1, 'primary_datacenter = "dc2"');
  await untilWorks(site, s1, WRITE_ENTRY);
  assert.ok(!s1.log.includes(OUT_OF_DATE));
}

/** A datacenter from `init` calls no gateway without TLS, so two neighbours do it. */
async function gatewayIsMistyped(site: Site): Promise<void> {
  const home = await neighbour(site, "home");
  const edge = await neighbour(site, "edge");
  const server = ({ name, dataDir }: Machine): string =>
    `server = true\nbootstrap = true\ndatacenter = "${name}"\ndata_dir = "${dataDir}"\n`;
  await restartWith(site, edge, `${server(edge)}gateway_token = "${GATEWAY_TOKEN}"\nports { gateway = 8304 }`);
  await restartWith(site, home, server(home));
  const link = async (name: string, token: string): Promise<string> => {
    const remote = `{ name = "${name}", address = "http://${edge.host}:8304", token = "${token}" }`;
    await reloadWith(site, home, `${server(home)}remote_datacenters = [${remote}]`);
    return `proconsul kv put -datacenter=${name} far 1`;
  };
  await untilSays(site, home, await link("edge", `${GATEWAY_TOKEN}x`), "it answered 401");
  await untilSays(site, home, await link("border", GATEWAY_TOKEN), "is in datacenter 'edge', not");
  await untilWorks(site, home, await link("edge", GATEWAY_TOKEN));
  await Promise.all([home.kill(), edge.kill()]);
}

export const DATACENTER_DAYS: readonly Day[] = [
  {
    title: "another datacenter is unknown, off, frozen, and without a quorum",
    covers: [
      "No path to datacenter",
      "Remote DC has no server currently reachable",
      "The write may have been done there",
      "No cluster leader in datacenter",
    ],
    machines: ["s1"],
    spare: 2,
    async happen(site) {
      const far = await secondDatacenter(site);
      for (const mishap of [serverIsOff, linkBreaksInWrite, quorumIsLost]) await mishap(site, far);
    },
    message: null,
    mayBring: /^opened replication: The link to dc2 fails\.|^closed replication: /,
  },
  {
    title: "two datacenters are cut apart, the primary moves, and a gateway is mistyped",
    covers: [
      "is a copy of",
      "this write belongs in the primary datacenter",
      "keys were written in two datacenters at once",
      OUT_OF_DATE,
      "it answered …",
      "is in datacenter … not",
    ],
    machines: ["s1"],
    spare: 3,
    async happen(site) {
      await keysAreReplicated(site, await secondDatacenter(site));
      await gatewayIsMistyped(site);
      await primaryHasMoved(site);
    },
    message: null,
    // The cut lasts as long as the commands take, and either of the two links may be the last to recover.
    mayBring: /^opened replication: The (?:replication of keys from|link to) dc2 fails\.|^closed replication: /,
  },
];
