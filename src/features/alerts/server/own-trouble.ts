// The datacenter's own trouble: its failure tolerance, its backup, its servers' certificates and what client agents
// announce. A new leader looks for these sentences in an open alert's summary, to tell which causes were sent already
// (`logic/shared-causes.ts`).
import type { Agent } from "../../../agent/agent.ts";
import { count, someOf } from "../../../causes/words.ts";
import { decode, encode } from "../../../codec/value.ts";
import { OperationalError } from "../../../types/error.ts";
import { hasLostAddress } from "../../init/own-address.ts";
import { EXPIRY_TAG, nearExpiryMs } from "../client-certificate.ts";
import { type Trouble, TROUBLE_TAG } from "../client-trouble.ts";
import type { OwnTrouble, SharedCause } from "../logic/finding.ts";
import type { Ending } from "../logic/record.ts";
import type { AlertHost } from "./host.ts";

/** The leader asks the other servers for a `ServerReport` here. */
export const REPORT_PATH = "/rpc/1/alert-report";
const CALL_MS = 5000;
const REPORTS_MS = 60_000;
const TAGS_MS = 10_000;
const TROUBLES: Readonly<Record<Exclude<Trouble, "address" | "registrations">, (names: string) => string>> = {
  servers: (names) => `No server answers the calls of ${names}.`,
  "agent-token": (names) => `The agent token of ${names} no longer resolves.`,
  "dns-token": (names) => `The DNS token of ${names} no longer resolves.`,
};

const NONE: OwnTrouble = { text: "" };

const causesOf = (kind: string, names: readonly string[], text: string): SharedCause[] =>
  names.map((name) => ({ kind, name, text }));

interface ServerReport {
  /** When its certificate expires, if that is soon. Otherwise 0. */
  readonly expiresAtMs: number;
  /** Its receivers' names. */
  readonly receivers: string;
  /** A server without an `alerts` block does not say. */
  readonly hasLeader?: boolean;
  /** One of its checks fails, but the catalog refuses the update. */
  readonly hasRefusedFailure?: boolean;
}

function reportOf({ agent: { platform, server, local }, settings }: AlertHost): ServerReport {
  const receivers = settings.receivers
    .map(({ name }) => name)
    .sort()
    .join(", ");
  const hasRefusedFailure = local.hasRefusedFailure === true;
  return { expiresAtMs: nearExpiryMs(platform), receivers, hasLeader: server.leader !== null, hasRefusedFailure };
}

/** Null if the server does not answer. */
export function askServer(
  agent: Agent,
  { id, address }: { id: string; address: string },
): Promise<ServerReport | null> {
  const peer = { id, address: agent.server.addressOf(id) ?? address };
  return agent.network.client.call(peer, REPORT_PATH, new Uint8Array(0), CALL_MS).then(
    (reply) => decode(reply) as ServerReport,
    (error: unknown) =>
      error instanceof OperationalError && error.code === "unsupported" ? { expiresAtMs: 0, receivers: "" } : null,
  );
}

/** A sentence about the certificates of some agents. */
function certificateTrouble(agents: readonly (readonly [name: string, expiresAtMs: number])[]): OwnTrouble {
  const late = agents.filter(([, atMs]) => atMs > 0 && !Number.isNaN(new Date(atMs).getTime()));
  if (late.length === 0) return NONE;
  const firstMs = late.reduce((first, [, atMs]) => Math.min(first, atMs), Infinity);
  const names = late.map(([name]) => name).sort();
  const problem = `A TLS certificate on ${someOf(names)} has not been renewed.`;
  const text = `${problem} It is valid until ${new Date(firstMs).toISOString()}.`;
  return { text, causes: causesOf("certificate", names, problem) };
}

/** The client agents that announce a trouble. One that has failed has its node's alert. */
function namesWith({ lan }: Agent, trouble: string): string[] {
  const members = lan.gossip === null ? [] : lan.pool.members;
  return members
    .filter(({ status, tags }) => status === "alive" && tags[TROUBLE_TAG] === trouble)
    .map(({ name }) => name);
}

/**
 * Sentences about the leader and the client agents whose address is gone. A follower is left out, because it then
 * counts as unhealthy.
 */
function addressTrouble(agent: Agent): OwnTrouble {
  const names = [...namesWith(agent, "address"), ...(hasLostAddress(agent) ? [agent.config.nodeName] : [])];
  if (names.length === 0) return NONE;
  const text = `DNS gives an address that ${someOf(names.sort())} no longer ${names.length === 1 ? "has" : "have"}. Run "proconsul doctor" there.`;
  return { text, causes: causesOf("address", names, text) };
}

/** Sentences about the other trouble of client agents. */
function clientTrouble(agent: Agent): OwnTrouble {
  const causes = Object.entries(TROUBLES).flatMap(([trouble, sentence]) => {
    const names = namesWith(agent, trouble).sort();
    return names.length === 0 ? [] : causesOf(trouble, names, sentence(someOf(names)));
  });
  if (causes.length === 0) return NONE;
  const sentences = [...new Set(causes.map(({ text }) => text))];
  return { text: `${sentences.join(" ")} Run "proconsul doctor" there.`, causes };
}

/** This server's answer to the leader. */
export const encodedReport = (host: AlertHost): Uint8Array => encode(reportOf(host));

/** What the leader knows about the servers. One that does not answer keeps its last report. */
export class ServerWatch {
  /** When the servers are asked next. */
  askAtMs: number = -Infinity;
  readonly #host: AlertHost;
  readonly #reports = new Map<string, ServerReport>();
  #tagsAtMs = -Infinity;
  #refusedClients: readonly string[] = [];

  constructor(host: AlertHost) {
    this.#host = host;
  }

  /** Reports the failure tolerance, and now and then the certificates. */
  poll(hadThree: boolean, report: (name: string, trouble: OwnTrouble) => void): void {
    const { agent } = this.#host;
    report("failure-tolerance", toleranceTrouble(agent, hadThree));
    if (agent.timers.now >= this.#tagsAtMs) {
      this.#tagsAtMs = agent.timers.now + TAGS_MS;
      report("address", addressTrouble(agent));
      report("client-agent", clientTrouble(agent));
      this.#refusedClients = namesWith(agent, "registrations");
    }
    if (agent.timers.now < this.askAtMs) return;
    this.askAtMs = agent.timers.now + REPORTS_MS;
    // An agent fails once its certificate has expired, and that must not close the alert.
    const members = (agent.lan.gossip === null ? [] : agent.lan.pool.members).filter(({ status }) => status !== "left");
    report(
      "client-certificate",
      certificateTrouble(members.map(({ name, tags }) => [name, Number(tags[EXPIRY_TAG] ?? 0)])),
    );
    void this.#ask().then((trouble) => report("certificate", trouble));
  }

  /** Sentences about failing checks that the catalog does not show. Null if the leader cannot tell yet. */
  get refusedFailures(): OwnTrouble | null {
    const { local, server, config } = this.#host.agent;
    const { raft, group } = server;
    const own = local.hasRefusedFailure;
    const followers = raft.configuration.servers
      .filter(({ id }) => id !== raft.id && this.#reports.get(id)?.hasRefusedFailure === true)
      .map(({ id }) => group.nameOf(id) || id);
    const names = [...this.#refusedClients, ...followers, ...(own === true ? [config.nodeName] : [])];
    if (names.length === 0) return own === null ? null : NONE;
    const text = `A check fails on ${someOf(names.sort())}, but the catalog refuses the update, so the instance is missing from discovery or still gets callers. Run "proconsul doctor" at that agent.`;
    return { text, causes: [...causesOf("registrations", names, text), ...this.#unknown("registrations")] };
  }

  /** The other servers that have not answered this leader yet. */
  #unknown(kind: string): SharedCause[] {
    const { raft, group } = this.#host.agent.server;
    return raft.configuration.servers
      .filter(({ id }) => id !== raft.id && !this.#reports.has(id))
      .map(({ id }) => ({ kind, name: group.nameOf(id) || id, text: "", isUnknown: true }));
  }

  /** Asks all servers, and warns of those with other receivers. Returns a sentence about their certificates. */
  async #ask(): Promise<OwnTrouble> {
    const { agent, log } = this.#host;
    const { raft, group } = agent.server;
    const own = reportOf(this.#host);
    const servers = raft.configuration.servers.filter(({ witness }) => witness !== true);
    const asking = servers.map(async ({ id, address }) => {
      if (id === raft.id) return void this.#reports.set(id, own);
      const report = await askServer(agent, { id, address });
      if (report === null) return;
      const { receivers } = report;
      if (receivers !== own.receivers && receivers !== this.#reports.get(id)?.receivers && !group.isReadReplica(id))
        log.warn("a server has other receivers of alerts than the leader: give all servers the same alerts block", {
          server: group.nameOf(id) || id,
          receivers: receivers || "none",
        });
      this.#reports.set(id, report);
    });
    await Promise.allSettled(asking);
    const { text, causes = [] } = certificateTrouble(
      servers.map(({ id }) => [group.nameOf(id) || id, this.#reports.get(id)?.expiresAtMs ?? 0]),
    );
    return { text, causes: [...causes, ...this.#unknown("certificate")] };
  }
}

/**
 * A sentence if one more failure would stop the datacenter. One or two servers never had any tolerance, unless
 * the two are what autopilot has left of three.
 */
function toleranceTrouble({ server, config }: Agent, hadThree: boolean): OwnTrouble {
  const voters = votersOf(server);
  if (voters < (hadThree || config.bootstrapExpect >= 3 ? 2 : 3)) return NONE;
  const { failureTolerance, servers } = server.group.health;
  if (failureTolerance > 0) return NONE;
  const down = servers.filter(({ voter, healthy }) => voter && !healthy).map(({ name, id }) => name || id);
  const why =
    down.length === 0
      ? `It has only ${voters} servers.`
      : `${someOf(down.sort())} ${down.length === 1 ? "is" : "are"} not healthy.`;
  const text = `The datacenter stops if one more server fails. ${why}`;
  return { text, causes: causesOf("unhealthy", down, text) };
}

/** The number of voters in the group. */
export const votersOf = ({ raft }: Agent["server"]): number =>
  raft.configuration.servers.filter(({ voter }) => voter).length;

/** How an alert about the datacenter ended. */
export function ownEnding({ server, config }: Agent, name: string, after: string): Ending {
  if (name === "failure-tolerance" && votersOf(server) < 3)
    return ["gone", `The datacenter now has ${count(votersOf(server), "server")}, and cannot survive a failure.`];
  if (name === "backup" && config.backup === null) return ["gone", `Backups were turned off ${after}.`];
  const sentences: Record<string, string> = {
    "failure-tolerance": "The datacenter can again survive the failure of a server",
    address: "No running agent reports a lost address any more",
    backup: "The backup is up to date again",
    certificate: "The servers' certificates are up to date again",
    "client-certificate": "No client agent's certificate is about to expire any more",
    "client-agent": "No running client agent reports trouble any more",
    leader: `The server ${config.nodeName} has found a leader again`,
    registrations: "The catalog shows every failing check again",
    replication: "No link to another datacenter fails any more",
    storage: `The trouble with the storage of ${config.nodeName} is over`,
  };
  return ["recovered", `${sentences[name]}, ${after}.`];
}
