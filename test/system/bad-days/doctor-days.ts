// The days on which `doctor` has only what one machine knows and can try.
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Day } from "./day.ts";
import { untilSays } from "./mishaps.ts";
import type { Site } from "./site.ts";

const SERVERS = ["s1", "s2", "s3"];
const DAY_MS = 86_400_000;
const C1_IS_SILENT = /^opened c1: c1 does not answer/;

const isolate = (site: Site, name: string): void => site.network.isolate(site.placeOf(name));

const wrongClock = (title: string, aheadMs: number): Day => ({
  title,
  machines: ["s1", "c1"],
  async happen(site) {
    // An agent that stops in order leaves, and is not missed.
    await site.at("c1").kill();
    site.at("c1").aheadMs = aheadMs;
    await site.restart(site.at("c1"));
  },
  message: C1_IS_SILENT,
  doctor: ["c1", /CRITICAL clocks: c1 cannot work with .* their clocks differ/],
});

function deletedToken(kind: "agent" | "DNS"): Day {
  let secret = "";
  return {
    title: `the ${kind} token of a machine is deleted`,
    machines: ["s1", "c1"],
    async happen(site) {
      const { json } = await site.at("s1").api("GET", "acl/tokens", site.token);
      const token = json.find(({ Description }) =>
        Description.toLowerCase().startsWith(`${kind.toLowerCase()} token of node "c1"`),
      );
      await site.at("s1").api("DELETE", `acl/token/${token.AccessorID}`, site.token);
    },
    message: new RegExp(`^opened client-agent: The ${kind} token of c1 no longer resolves`),
    doctor: ["c1", new RegExp(`The ${kind} token no longer resolves`)],
    fill: (_site, _word, output) => (secret = /SecretID: +(\S+)/.exec(output)?.[1] ?? secret),
  };
}

export const DOCTOR_DAYS: readonly Day[] = [
  {
    title: "the quorum is lost, and the servers return",
    covers: ["No cluster leader"],
    machines: SERVERS,
    happen: (site) => Promise.all(["s2", "s3"].map((name) => site.at(name).kill())),
    message: /^opened leader:/,
    doctor: ["s1", /CRITICAL quorum: .*No agent listens on s2, s3/],
    async mend(site) {
      await untilSays(site, site.at("s1"), "proconsul kv put a 1", "No cluster leader");
      site.start(site.at("s3"));
    },
    typeAt: () => "s2",
  },
  {
    title: "the quorum is lost for good, and the survivor has restarted",
    machines: SERVERS,
    async happen(site) {
      for (const name of ["s2", "s3"]) isolate(site, name);
      await Promise.all(["s2", "s3"].map((name) => site.lose(name)));
      await site.restart(site.at("s1"));
    },
    message: /^opened leader: .*s1/,
    doctor: ["s1", /CRITICAL quorum: .*No answer comes from/],
    async mend(site) {
      const s1 = site.at("s1");
      const report = await site.type(s1, `proconsul doctor -data-dir=${s1.dataDir} || true`);
      for (const [, command] of report.split("\n\n")[1]!.matchAll(/^ +\$ (.*)$/gm))
        await site.type(s1, command!.replace("<management token>", site.token));
    },
    leaves: ["failure-tolerance"],
  },
  {
    title: "a client agent is cut off, and restarts",
    covers: ["No known Consul servers"],
    machines: ["s1", "c1"],
    happen(site) {
      isolate(site, "c1");
      return site.restart(site.at("c1"));
    },
    message: C1_IS_SILENT,
    doctor: ["c1", /CRITICAL quorum: c1 reaches no leader\. No answer comes from/],
    async mend(site) {
      await untilSays(site, site.at("c1"), "proconsul kv put a 1", "No known Consul servers");
      site.network.heal();
    },
  },
  {
    title: "doctor is asked at a server that is cut off",
    machines: SERVERS,
    happen: (site) => isolate(site, "s3"),
    message: /^opened /,
    doctor: ["s3", /CRITICAL quorum: s3 reaches no leader\. No answer comes from s1, s2/],
    mend: (site) => site.network.heal(),
  },
  {
    title: "the server port is blocked",
    machines: ["s1", "c1"],
    happen: (site) => site.type(site.at("c1"), "ip rule add ipproto tcp dport 8300 unreachable"),
    message: /^opened client-agent: No server answers the calls of c1/,
    doctor: ["c1", /CRITICAL peer-ports: A port of s1 is blocked.*:8300/],
    async mend(site) {
      const c1 = site.at("c1");
      const rule = (verb: string, kind: string) => site.type(c1, `ip rule ${verb} ipproto tcp dport 8300 ${kind}`);
      await rule("del", "unreachable");
      for (const kind of ["prohibit", "blackhole"]) {
        await rule("add", kind);
        await untilSays(site, c1, "proconsul doctor", "A port of s1 is blocked");
        await rule("del", kind);
      }
    },
  },
  {
    title: "an agent has a wrong gossip key",
    machines: ["s1", "c1"],
    async happen(site) {
      const c1 = site.at("c1");
      await c1.kill();
      writeFileSync(join(c1.dataDir, "serf%2Flocal.keyring"), JSON.stringify([btoa("k".repeat(32))]));
      await site.restart(c1);
    },
    message: C1_IS_SILENT,
    doctor: ["c1", /CRITICAL gossip-key: c1 and .* share no gossip key/],
    async mend(site) {
      const listed = await site.type(site.at("s1"), "proconsul keyring -list -local-only || true");
      keys.set(site, /\S{43}=/.exec(listed)![0]);
    },
    fill: (site) => keys.get(site)!,
  },
  wrongClock("a clock is five minutes ahead", 300_000),
  {
    ...wrongClock("a server's clock makes its certificate seem not yet valid", 0),
    happen(site) {
      site.at("s1").aheadMs = 2 * DAY_MS;
      return site.restart(site.at("s1"));
    },
    typeAt: () => "s1",
  },
  deletedToken("agent"),
  deletedToken("DNS"),
];

const keys = new WeakMap<Site, string>();
