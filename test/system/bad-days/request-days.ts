// The days of troubleshooting.md on which single requests fail, or the log warns. They are no outage, so nobody is
// told.
import assert from "node:assert/strict";
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { fileURLToPath } from "node:url";
import type { Day } from "./day.ts";
import { neighbour, reloadWith, restartWith, says, untilSays, untilWorks } from "./mishaps.ts";
import type { Site } from "./site.ts";

const CONSUL_SNAPSHOT = fileURLToPath(new URL("../../features/migration/consul/recorded/1.7.3.snap", import.meta.url));
const CURL = 'curl -sS -H "X-Consul-Token: $CONSUL_HTTP_TOKEN"';

async function valueTooLarge(site: Site): Promise<void> {
  const put = "head -c 600000 /dev/zero | proconsul kv put big -";
  await untilSays(site, site.at("s1"), put, "too large, max size");
  await restartWith(site, site.at("s1"), "limits { kv_max_value_size = 1000000 }");
  await untilWorks(site, site.at("s1"), put);
}

async function tooManyConnections(site: Site): Promise<void> {
  const s1 = site.at("s1");
  const wait = `${CURL} 'localhost:8500/v1/kv/quiet?index=999999999&wait=1s'`;
  const many = `for n in $(seq 12); do ${wait} & done; wait`;
  await restartWith(site, s1, "limits { http_max_conns_per_client = 4 }");
  await untilSays(site, s1, many, "too many concurrent connections");
  await reloadWith(site, s1, "limits { http_max_conns_per_client = 100 }");
  assert.equal(await site.type(s1, many), "");
}

async function rateLimit(site: Site): Promise<void> {
  const s1 = site.at("s1");
  const limit = (rate: number) => `limits { request_limits { mode = "enforcing", write_rate = ${rate} } }`;
  const burst = `${CURL} -X PUT 'localhost:8500/v1/kv/burst/[1-40]'`;
  await reloadWith(site, s1, limit(1));
  await untilSays(site, s1, burst, "rate limit exceeded");
  await reloadWith(site, s1, limit(10_000));
  assert.doesNotMatch(await site.type(s1, burst), /rate limit/);
}

async function scriptCheck(site: Site): Promise<void> {
  const s1 = site.at("s1");
  const body = '{"Name":"script","Args":["true"],"Interval":"1s"}';
  await untilSays(
    site,
    s1,
    `${CURL} -X PUT -d '${body}' localhost:8500/v1/agent/check/register`,
    "Scripts are disabled on this agent",
  );
  const settings = (token: string): string =>
    `enable_local_script_checks = true\ncheck { name = "script", args = ["true"], interval = "1s", token = "${token}" }`;
  await restartWith(site, s1, settings(""));
  await says(s1, /blocked by ACLs/);
  const created = await site.type(s1, "proconsul acl token create -node-identity s1:dc1 -format=json");
  await reloadWith(site, s1, settings(JSON.parse(created).SecretID));
  await untilSays(site, s1, `${CURL} localhost:8500/v1/health/state/passing`, '"script"');
}

async function wrongTokens(site: Site): Promise<void> {
  const s1 = site.at("s1");
  const { AccessorID, SecretID } = (await s1.api("PUT", "acl/token", site.token, {})).json;
  const put = (token: string) => `proconsul kv put -token=${token} app/size 9`;
  await untilSays(site, s1, put(AccessorID), "ACL not found");
  await untilSays(site, s1, put(SecretID), "Permission denied");
  const explain = `proconsul acl explain -token ${SecretID} -needs key:write:app/size`;
  await untilSays(site, s1, explain, "default");
  await site.type(
    s1,
    `proconsul acl policy create -name app -rules 'key_prefix "app/" { policy = "write" }'
     proconsul acl token update -accessor-id ${AccessorID} -policy-name app`,
  );
  await untilSays(site, s1, explain, 'key_prefix "app/"');
  await untilWorks(site, s1, put(SecretID));
}

async function warnings(site: Site): Promise<void> {
  const s1 = site.at("s1");
  await restartWith(
    site,
    s1,
    'raft_prevote_disabled = true\nenable_syslog = true\nsyslog_address = "udp://127.0.0.1:514"',
  );
  await says(s1, /these configuration keys have no effect/);
  await says(s1, /cannot write to syslog/);
  let received = "";
  const syslog = createSocket("udp4", (line) => (received += line)).unref();
  await once(syslog.bind(0, site.network.ownAddress), "listening");
  const { address, port } = syslog.address();
  await restartWith(site, s1, `enable_syslog = true\nsyslog_address = "udp://${address}:${port}"`);
  await s1.until("syslog gets its lines", () => received.includes(" consul "));
  syslog.close();
  assert.doesNotMatch(s1.log, /have no effect|cannot write to syslog/);
}

async function consulSnapshot(site: Site): Promise<void> {
  const s1 = site.at("s1");
  await untilWorks(site, s1, "proconsul snapshot save own.snap");
  await untilSays(site, s1, `proconsul migrate check -file=${CONSUL_SNAPSHOT}`, "Connect CA");
  await site.type(s1, `proconsul snapshot restore ${CONSUL_SNAPSHOT}; proconsul snapshot restore own.snap`);
  await says(s1, /left out of the restored Consul snapshot/);
}

/** Two servers that were set up by hand turn ACLs on, the follower first. */
async function aclsTurnedOn(site: Site): Promise<void> {
  const leader = await neighbour(site, "n1");
  const follower = await neighbour(site, "n2");
  const server = ({ name, dataDir }) => `server = true\nnode_name = "${name}"\ndata_dir = "${dataDir}"\n`;
  const leading = `${server(leader)}bootstrap = true\n`;
  const acl = 'acl { enabled = true, default_policy = "allow" }';
  await restartWith(site, leader, leading);
  await untilSays(site, leader, "proconsul acl bootstrap", "ACL support disabled");
  await restartWith(site, follower, `${server(follower)}read_replica = true\nretry_join = ["${leader.host}"]\n${acl}`);
  await says(follower, /ACLs ARE NOT ACTIVE/);
  await restartWith(site, leader, leading + acl);
  await untilWorks(site, follower, "env -u CONSUL_HTTP_TOKEN curl -sSf -X PUT localhost:8500/v1/acl/bootstrap");
  await Promise.all([leader.kill(), follower.kill()]);
}

export const REQUEST_DAYS: readonly Day[] = [
  {
    title: "requests are over a limit, or have the wrong token",
    covers: [
      "too large, max size",
      "too many concurrent connections",
      "rate limit exceeded",
      "Scripts are disabled on this agent",
      "Permission denied",
      "ACL not found",
      "blocked by ACLs",
    ],
    machines: ["s1"],
    async happen(site) {
      for (const mishap of [valueTooLarge, tooManyConnections, rateLimit, wrongTokens, scriptCheck]) await mishap(site);
    },
    message: null,
  },
  {
    title: "the log warns of settings, of a snapshot of Consul, and of ACLs that are half on",
    covers: [
      "these configuration keys have no effect",
      "cannot write to syslog",
      "left out of the restored Consul snapshot",
      "ACL support disabled",
      "ACLs ARE NOT ACTIVE",
    ],
    machines: ["s1"],
    spare: 2,
    async happen(site) {
      for (const mishap of [warnings, aclsTurnedOn]) await mishap(site);
    },
    message: null,
    mend: consulSnapshot,
  },
];
