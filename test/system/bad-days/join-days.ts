// The days on which agents do not join, for one reason after another.
import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import type { Machine } from "../../features/init/machines.ts";
import type { Day } from "./day.ts";
import { byHand, configure, restartWith, says, untilLeader } from "./mishaps.ts";
import type { Site } from "./site.ts";

const BOOTSTRAPS = "server = true\nbootstrap = true\n";
const keyOf = (letter: string): string => `encrypt = "${btoa(letter.repeat(32))}"\n`;

/** Repeats a `join` until it fails with one message, and the other side has logged another. Such lines are rationed. */
async function fails(site: Site, at: Machine, words: string, said: RegExp, logged?: [Machine, RegExp]): Promise<void> {
  let output = "";
  await at
    .until(`join ${words} says ${said} and logs ${logged?.[1]}`, async () => {
      output = await site.type(at, `proconsul join ${words} 2>&1 || true`);
      return said.test(output) && (logged === undefined || logged[1].test(logged[0].log));
    })
    .catch((error: Error) => assert.fail(`${output}\n${error.message}`));
}

const joins = (site: Site, at: Machine, words: string): Promise<string> => site.type(at, `proconsul join ${words}`);

type Meddle = (call: Buffer, pass: (call: Buffer) => Promise<Buffer>, reply: ServerResponse) => unknown;

/** Stands between two agents while `body` runs, and replies with what `meddle` returns, if that is bytes. */
async function between(site: Site, to: string, meddle: Meddle, body: (address: string) => unknown): Promise<void> {
  const server = createServer(async (request, reply) => {
    const pass = async (call: Buffer): Promise<Buffer> => {
      const answer = await fetch(`http://${to}${request.url}`, { method: "POST", body: new Uint8Array(call) });
      return Buffer.from(await answer.arrayBuffer());
    };
    try {
      const answer = await meddle(Buffer.concat(await request.toArray()), pass, reply);
      if (Buffer.isBuffer(answer)) reply.end(answer);
    } catch {
      reply.destroy();
    }
  });
  await once(server.listen(0, site.network.ownAddress), "listening");
  try {
    await body(`${site.network.ownAddress}:${(server.address() as AddressInfo).port}`);
  } finally {
    server.close().closeAllConnections();
  }
}

async function wrongAddresses(site: Site, a: Machine, b: Machine): Promise<void> {
  await restartWith(site, b, "");
  await fails(site, b, a.host, /connection refused/);
  await restartWith(site, a, BOOTSTRAPS);
  await untilLeader(a);
  await fails(site, b, `${a.host}:8302`, /the peer does not serve this gossip pool/);
  const strangers: [Meddle, RegExp][] = [
    [() => {}, /no answer in time/],
    [(_call, _pass, reply) => reply.destroy(), /it speaks another protocol/],
    [(call, pass) => pass(call.fill(2, 0, 1)), /this agent speaks version 1 of gossip, not 2/],
  ];
  for (const [meddle, said] of strangers)
    await between(site, `${a.host}:8301`, meddle, (at) => fails(site, b, at, said));
  await restartWith(site, b, 'datacenter = "dc2"');
  const foreign = /and the call is for agents of datacenter/;
  await fails(site, b, a.host, foreign, [a, /refused a call between agents.*and the call is for agents of datacenter/]);
  await restartWith(site, b, 'datacenter = "dc1"');
  await joins(site, b, a.host);
}

async function wrongKeys(site: Site, a: Machine, b: Machine): Promise<void> {
  await restartWith(site, a, BOOTSTRAPS + keyOf("a"));
  await fails(site, b, a.host, /this agent takes encrypted calls only/, [a, /a call in the clear/]);
  await fails(site, a, b.host, /but this agent has one/);
  await restartWith(site, b, keyOf("b"));
  // The keyring file still has the wrong key.
  await restartWith(site, b, keyOf("a"));
  await fails(site, b, a.host, /the peer has no key that decrypts/, [a, /No installed keys could decrypt the message/]);
  await b.stop();
  await site.type(b, `cp ${a.dataDir}/serf%2Flocal.keyring data`);
  b.aheadMs = 600_000;
  await site.restart(b);
  await fails(site, b, a.host, /the clocks differ by more than/);
  await site.type(b, "timedatectl set-ntp true");
  const twice: Meddle = (call, pass) => pass(call).then(() => pass(call));
  await between(site, `${a.host}:8301`, twice, (at) => fails(site, b, at, /treated as a replay/));
  await joins(site, b, a.host);
}

async function wrongClusters(site: Site, a: Machine, b: Machine): Promise<void> {
  await restartWith(site, b, BOOTSTRAPS);
  await untilLeader(b);
  await fails(site, b, a.host, /is in a different cluster from/);
  const renamed = (seed: string): string =>
    `${BOOTSTRAPS}datacenter = "dc2"\nretry_join_wan = ["${seed}"]\nretry_interval_wan = "1s"`;
  await restartWith(site, b, renamed(`${a.host}:8301`));
  await says(b, /an address cannot be joined, will keep trying.*does not serve this gossip pool/);
  // A client agent of this version never calls the WAN pool. So the server's tag is changed on the way.
  const asClient: Meddle = (call, pass) =>
    pass(Buffer.from(call.toString("latin1").replaceAll("consul", "client"), "latin1"));
  await between(site, `${a.host}:8302`, asClient, (at) => fails(site, b, `-wan ${at}`, /Member \S+ is not a server/));
  await restartWith(site, b, renamed(a.host));
  await a.until("it reaches dc2", async () => (await a.api("GET", "catalog/nodes?dc=dc2", "")).status === 200);
  await b.kill();
}

export const JOIN_DAYS: readonly Day[] = [
  {
    title: "a client agent is given the wrong datacenter",
    machines: ["s1", "c1"],
    async happen(site) {
      await site.at("c1").kill();
      await restartWith(site, site.at("c1"), 'datacenter = "dc2"');
    },
    message: /^opened c1: /,
    doctor: ["c1", /CRITICAL datacenter-name: c1 runs in datacenter dc2, but was set up for dc1/],
    async mend(site, remedy) {
      await says(site.at("c1"), /and the call is for agents of datacenter/);
      assert.match(remedy, /set datacenter = "dc1" in its files/);
      configure(site.at("c1"), 'datacenter = "dc1"');
    },
  },
  {
    title: "agents that are set up by hand do not join",
    covers: [
      "connection refused",
      "an address cannot be joined, will keep trying",
      "the peer does not serve this gossip pool",
      "and the call is for agents of datacenter",
      "is in a different cluster from",
      "Member … is not a server",
      "the peer speaks version",
      "it speaks another protocol",
      "No installed keys could decrypt the message",
      "this agent takes encrypted calls only",
      "the clocks differ by more than",
      "treated as a replay",
    ],
    machines: ["s1"],
    spare: 3,
    async happen(site) {
      const a = await byHand(site, "a");
      const b = await byHand(site, "b");
      const c = await byHand(site, "c");
      await wrongAddresses(site, a, b);
      await wrongClusters(site, a, c);
      await wrongKeys(site, a, b);
      await a.untilNodes("", ["a", "b"]);
      await Promise.all([a.kill(), b.kill()]);
    },
    // An agent that has never joined is unknown to the servers.
    message: null,
  },
];
