// The check of what makes a datacenter slow. It tells apart a slow disk, a slow link, and a starved process, which is
// held up for much of the time, as by a lack of CPU. A starved process makes its disk and its links seem slow too, so
// it is judged first.
import {
  isDistantLink,
  isSlowLink,
  isThinLink,
  type LinkFigures,
  slowLinkEffect,
  slowLinkText,
} from "../types/link-figures.ts";
import { type AgentFacts, type Pace, Unknown } from "./facts.ts";
import type { Finding, CheckVerdict } from "./finding.ts";

/** A process is starved if it was held up for this share of the time. */
const STARVED_SHARE = 0.25;
/** A disk is slow if a write of the Raft log takes this long on average. */
const SLOW_WRITE_MS = 100;
/** That average counts only over this many writes, because a few slow ones may be chance. */
const WRITES_MIN = 4;
/** A disk is also slow if one write has been waiting for this long. */
const STUCK_MS = 2000;
const LINKS_MAX = 8;

type Measured = Pace & { readonly Node: string };

const measured = ({ Paces }: AgentFacts): Measured[] =>
  Paces.flatMap(({ Node, Pace }) => (Pace === null ? [] : [{ Node, ...Pace }]));

const isStarved = ({ Stalls }: Pace): boolean =>
  Stalls !== undefined && Stalls.TotalMs >= STARVED_SHARE * Stalls.PeriodMs;

/** The end of a write is noticed late while the process is held up, so the longest stall does not count. */
function hasSlowDisk({ Disk, Stalls }: Pace): boolean {
  if (Disk === undefined) return false;
  const { Writes, TotalMs, StuckMs } = Disk;
  const stallMs = Stalls?.LongestMs ?? 0;
  return StuckMs - stallMs >= STUCK_MS || (Writes >= WRITES_MIN && TotalMs / Writes - stallMs >= SLOW_WRITE_MS);
}

const timeText = (ms: number): string => (ms < 1000 ? `${Math.round(ms)} ms` : `${Math.round(ms / 100) / 10} s`);

/** Each slow link once. Both ends may have measured it, and the leader knows more. */
function slowLinks(agent: AgentFacts): LinkFigures[] {
  const all = measured(agent);
  const starved = new Set(all.filter(isStarved).flatMap(({ Node }) => [Node, `${Node}.${agent.Datacenter}`]));
  const isSilent = (name: string): boolean =>
    agent.Paces.some(({ Node, Pace, Code }) => Node === name && Pace === null && Code === "timeout");
  const byEnds = new Map<string, LinkFigures>();
  for (const link of all.flatMap(({ Links }) => Links)) {
    // A server that has not answered may be starved too, which looks like distance.
    if (starved.has(link.From) || starved.has(link.To) || (!isThinLink(link) && isSilent(link.To))) continue;
    const ends = JSON.stringify([link.From, link.To].sort());
    const other = byEnds.get(ends);
    byEnds.set(
      ends,
      other === undefined ? link : link.EntriesBehind === undefined ? merged(other, link) : merged(link, other),
    );
  }
  const slow = [...byEnds.values()].filter(isSlowLink);
  // All links to another datacenter cross the same network, so only the worst of them is reported.
  slow.sort(
    (a, b) => Number(isThinLink(b)) - Number(isThinLink(a)) || (b.ReplicationLagMs ?? -1) - (a.ReplicationLagMs ?? -1),
  );
  return slow.filter(
    ({ Datacenter }, at) => Datacenter === undefined || at === slow.findIndex((each) => each.Datacenter === Datacenter),
  );
}

/**
 * Joins the figures that the two ends have for one link. A transfer that fills the link's queue lengthens the round
 * trip that an end measures, which looks like distance. So the shorter round trip counts.
 */
function merged(link: LinkFigures, back: LinkFigures): LinkFigures {
  const later = (a: LinkFigures["Sent"], b: LinkFigures["Sent"]): LinkFigures["Sent"] =>
    a === null || (b !== null && b.AgoMs < a.AgoMs) ? b : a;
  const trips = [link, back].flatMap(({ RoundTripMs }) => RoundTripMs ?? []);
  return {
    ...link,
    RoundTripMs: trips.length === 0 ? null : Math.min(...trips),
    Sent: later(link.Sent, back.Received),
    Received: later(link.Received, back.Sent),
  };
}

/** True if a probe of this server's ports may time out although they are open. A distance alone does not do that. */
export const isSlowToAnswer = (agent: AgentFacts, name: string): boolean =>
  slowLinks(agent).some(
    (link) => isThinLink(link) && [link.From, link.To].some((end) => end === name || end === agent.Node),
  ) || measured(agent).some((each) => each.Node === name && isStarved(each));

/** True if this server has answered, and a finding of this check explains why it lags. */
export const isExplainedBySpeed = (agent: AgentFacts, name: string): boolean =>
  measured(agent).some(
    (each) =>
      each.Node === name &&
      (isStarved(each) || hasSlowDisk(each) || slowLinks(agent).some(({ From, To }) => From === name || To === name)),
  );

function ofProcess({ Node, Stalls }: Measured): Finding {
  const { TotalMs, PeriodMs, LongestMs } = Stalls!;
  return {
    Severity: "warning",
    Problem: `${Node} is starved: its process was held up for ${timeText(TotalMs)} of the last ${timeText(PeriodMs)}, for up to ${timeText(LongestMs)} at a time. Everything that it answers is late.`,
    Remedy: `Look at the CPU load, CPU limits and swapping on ${Node}. If the agent itself is busy, its log names long requests. Its disk and its links cannot be judged meanwhile.`,
    Commands: [],
  };
}

function ofDisk({ Node, Disk }: Measured): Finding {
  const { Writes, TotalMs, LongestMs, StuckMs } = Disk!;
  const figures =
    StuckMs >= STUCK_MS
      ? `a write of its log has been waiting for ${timeText(StuckMs)}`
      : `in the last minute, a write of its log took ${timeText(TotalMs / Writes)} on average, and up to ${timeText(LongestMs)}`;
  return {
    Severity: "warning",
    Problem: `The disk of ${Node} is slow: ${figures}. Writes wait for it whenever a majority needs ${Node}.`,
    Remedy: "Move its data directory to a faster disk, or find what else keeps that disk busy.",
    Commands: [],
  };
}

function ofLink(link: LinkFigures): Finding {
  const thin =
    "Give the link more bandwidth, or send less over it. Transfers still finish. This finding ends five minutes after the last one.";
  const distant = link.BetweenVoters
    ? "Keep voters closer together, and make a distant server a read replica. If you cannot, performance.raft_multiplier = 10 on all servers saves a round trip, but this finding stays."
    : "If the two ends are not that far apart, other traffic fills the link's queue. Otherwise use stale or cached reads at a server nearby.";
  return {
    Severity: "warning",
    Problem: `${slowLinkText(link)} ${slowLinkEffect(link)}`,
    Remedy: [...(isThinLink(link) ? [thin] : []), ...(isDistantLink(link) ? [distant] : [])].join(" "),
    Commands: [],
  };
}

/**
 * Reports starved processes, slow disks and slow links. A Worker can measure little, so there the lack of findings
 * gives null instead of a pass.
 */
export function speed(agent: AgentFacts): CheckVerdict | null {
  const all = measured(agent);
  const silent = agent.Paces.filter(({ Pace }) => Pace === null);
  const verdict = [
    ...all.filter(isStarved).map(ofProcess),
    ...all.filter((each) => !isStarved(each) && hasSlowDisk(each)).map(ofDisk),
    ...slowLinks(agent).slice(0, LINKS_MAX).map(ofLink),
    ...silent.map(({ Node, Error, Code }) => new Unknown(`${Node} did not report its speed: ${Error}`, Code)),
  ];
  return agent.OnWorkers && verdict.length === 0 ? null : verdict;
}
