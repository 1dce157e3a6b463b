// Tells operators what an agent has measured of its links to servers: in the log, in metrics, and through `doctor`.
// Only callers measure, and a server does not call client agents, so nothing here grows with their number.
import type { RateMeter } from "../rpc/link/rate-meter.ts";
import type { Peer } from "../rpc/peer-calls.ts";
import { WITNESS_NAME } from "../server/group/server-health.ts";
import {
  isDistantLink,
  isSlowLink,
  isThinLink,
  type LinkFigures,
  type LinkRate,
  slowLinkEffect,
  slowLinkText,
} from "../types/link-figures.ts";
import type { GaugeSource, Labels, Meter } from "../util/metric-instruments.ts";
import { TwoGenerationCache } from "../util/two-generation-cache.ts";
import type { AgentBasics } from "./agent-options.ts";
import type { PeerNetwork } from "./peer-network.ts";
import type { LanPools } from "./pool/choose-lan-pool.ts";
import { serverTags } from "./pool/member-tags.ts";
import type { Role } from "./role.ts";
import type { Logger } from "./telemetry/logger.ts";

/** The figures of a link that is no longer used are dropped after this time. */
const UNUSED_MS = 600_000;
/** A link that stays slow is logged this often. A distance is no news, so it is repeated more rarely. */
const THIN_REPEAT_MS = 300_000;
const DISTANT_REPEAT_MS = 24 * 3_600_000;
const LINKS_MAX = 256;

/** The parts of the agent that the report reads. */
export interface LinkedAgent extends AgentBasics {
  readonly network: Pick<PeerNetwork, "client">;
  readonly lan: LanPools;
  readonly role: Role;
  readonly metrics: Meter;
  readonly log: Logger;
}

interface NamedPeer extends Peer {
  readonly name: string;
}

/** The links of one agent. */
export class LinkReport {
  readonly #agent: LinkedAgent;
  /** When each kind of slowness was last logged for an address. */
  readonly #logged = new TwoGenerationCache<string, number>(LINKS_MAX);

  constructor(agent: LinkedAgent) {
    this.#agent = agent;
    agent.network.client.remeasured = (address) => this.#log(address);
    if (agent.config.server) agent.metrics.gauges((gauge) => this.#gauges(gauge));
  }

  /** The links that have a figure. */
  get figures(): LinkFigures[] {
    return this.#peers.flatMap((peer) => this.#figuresOf(peer) ?? []).slice(0, LINKS_MAX);
  }

  /** Describes the link to an address if it is slow. Otherwise null. */
  slowness(address: string): string | null {
    const link = this.#figuresAt(address);
    return link !== null && isSlowLink(link) ? slowLinkText(link) : null;
  }

  get #peers(): NamedPeer[] {
    const { lan, role, config } = this.#agent;
    // Nothing waits for a link between two followers.
    const onlyId = role.server?.leading === false ? role.server.leader : null;
    const own = lan.serverMembers.flatMap((member) => {
      const tags =
        member.status === "left" || (onlyId ?? member.tags.id) !== member.tags.id ? null : serverTags(member);
      return tags === null || tags.id === config.nodeId
        ? []
        : [{ id: tags.id, address: tags.address, name: member.name }];
    });
    const workers = (lan.leaf?.servers ?? []).map((peer) => ({ ...peer, name: peer.address }));
    const witnesses = (role.server?.group.servers ?? []).filter(({ witness }) => witness === true);
    const remote = (role.wan?.others() ?? []).flatMap(({ name: datacenter, servers }) =>
      servers.map(({ peer, name }) => ({ ...peer, name, datacenter })),
    );
    return [
      ...own,
      ...workers,
      ...witnesses.map(({ id, address }) => ({ id, address, name: WITNESS_NAME })),
      ...remote,
    ];
  }

  #figuresAt(address: string): LinkFigures | null {
    const peer = this.#peers.find((each) => each.address === address);
    return peer === undefined ? null : this.#figuresOf(peer);
  }

  #figuresOf(peer: NamedPeer): LinkFigures | null {
    const { network, timers, config } = this.#agent;
    const { distance, rates, heardMs, isGateway } = network.client.linkTo(peer);
    const rateOf = ({ bytesPerMs, measuredMs }: RateMeter): LinkRate | null =>
      bytesPerMs === null
        ? null
        : { BytesPerSecond: Math.round(bytesPerMs * 1000), AgoMs: Math.round(timers.now - measuredMs) };
    const Sent = rateOf(rates.sent);
    const Received = rateOf(rates.received);
    // Beside a rate, a figure from before the link got worse would mislead.
    const roundTripMs = (Sent ?? Received) !== null && distance.isInDoubt ? null : distance.roundTripMs;
    if (timers.now - heardMs > UNUSED_MS || (roundTripMs ?? Sent ?? Received) === null) return null;
    const { datacenter } = peer;
    return {
      From: datacenter === undefined ? config.nodeName : `${config.nodeName}.${config.datacenter}`,
      To: peer.name,
      ...(datacenter !== undefined && { Datacenter: datacenter }),
      BetweenVoters: datacenter === undefined && this.#votes(peer.id) && this.#votes(config.nodeId),
      ByUrl: isGateway,
      RoundTripMs: roundTripMs === null ? null : Math.round(roundTripMs * 10) / 10,
      Sent,
      Received,
      ...this.#lagOf(peer),
    };
  }

  #votes(id: string): boolean {
    return this.#agent.role.server?.group.servers.some((each) => each.id === id && each.voter) === true;
  }

  #lagOf({ id, datacenter }: Peer): Pick<LinkFigures, "EntriesBehind" | "ReplicationLagMs"> {
    const { server } = this.#agent.role;
    if (server?.leading !== true) return {};
    if (datacenter === undefined) {
      const { progress, commitIndex } = server.raft;
      const match = progress.find((each) => each.id === id)?.match;
      return match === undefined ? {} : { EntriesBehind: Math.max(0, commitIndex - match) };
    }
    // A link that rests is behind by design.
    const links = [...server.federation.links].filter(({ name, rests }) => name.source === datacenter && !rests);
    return { ReplicationLagMs: Math.round(Math.max(0, ...links.map(({ behindMs }) => behindMs))) };
  }

  #log(address: string): void {
    const { timers, log } = this.#agent;
    const link = this.#figuresAt(address);
    if (link === null || !isSlowLink(link)) return;
    const key = `${isThinLink(link)} ${isDistantLink(link)} ${address}`;
    const repeatMs = isThinLink(link) ? THIN_REPEAT_MS : DISTANT_REPEAT_MS;
    if (timers.now - (this.#logged.get(key) ?? -Infinity) < repeatMs) return;
    this.#logged.set(key, timers.now);
    log.warn("a link is slow", { link: slowLinkText(link), effect: slowLinkEffect(link) });
  }

  /** Another datacenter has the server "any", with the shortest round trip of its servers and the latest rates. */
  #gauges(gauge: Parameters<GaugeSource>[0]): void {
    const all = this.figures;
    const report = (labels: Labels, links: readonly LinkFigures[]): void => {
      const trip = Math.min(...links.map(({ RoundTripMs }) => RoundTripMs ?? Infinity));
      const latest = (way: "Sent" | "Received"): number =>
        links.flatMap((link) => link[way] ?? []).sort((a, b) => a.AgoMs - b.AgoMs)[0]?.BytesPerSecond ?? NaN;
      const rate = "bytes a second, during the latest large transfer";
      gauge("link.round_trip_ms", trip < Infinity ? trip : NaN, "Round trip to a server or a datacenter", labels);
      gauge("link.send_rate", latest("Sent"), `Rate to a server or a datacenter in ${rate}`, labels);
      gauge("link.receive_rate", latest("Received"), `Rate from a server or a datacenter in ${rate}`, labels);
    };
    const labelsOf = (datacenter: string, server: string): Labels => [
      ["datacenter", datacenter],
      ["server", server],
    ];
    for (const link of all)
      if (link.Datacenter === undefined) report(labelsOf(this.#agent.config.datacenter, link.To), [link]);
    for (const name of new Set(all.flatMap(({ Datacenter }) => Datacenter ?? [])))
      report(
        labelsOf(name, "any"),
        all.filter(({ Datacenter }) => Datacenter === name),
      );
  }
}
