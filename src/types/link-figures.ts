// What an agent has measured of its link to a server, and the words for a link that is slow. The log and `doctor` share
// them.

/** A rate, as the latest large transfer showed it. */
export interface LinkRate {
  BytesPerSecond: number;
  AgoMs: number;
}

/** The link from an agent to one server that it calls. */
export interface LinkFigures {
  /** The names of its two ends. */
  From: string;
  To: string;
  /** Set if the server is in another datacenter. */
  Datacenter?: string;
  /** Both ends are voters of one datacenter. */
  BetweenVoters: boolean;
  /** The calls are web requests, so the round trip may include handshakes. */
  ByUrl: boolean;
  /** Without the queue of the agent's own transfers. Null until it has been measured. */
  RoundTripMs: number | null;
  /** Null until a large transfer has gone that way. */
  Sent: LinkRate | null;
  Received: LinkRate | null;
  /** Only from the leader: how many log entries the server lacks. */
  EntriesBehind?: number;
  /** Only from the leader: the longest lag of what it replicates from that datacenter. */
  ReplicationLagMs?: number;
}

/** A link is thin below 10 Mbit/s, where one value of the largest size takes about half a second. */
const THIN_BYTES_PER_SECOND = 1_250_000;
/** A thin link that has not been full for this long holds nothing up, or has been mended. */
const RECENT_MS = 300_000;
/** Cables between continents stay below this round trip, and the leader's lease needs a shorter one. */
const DISTANT_MS = 400;
/** The round trips of a web request on a new connection with TLS. */
const URL_ROUND_TRIPS = 3;
const LAG_MS_MIN = 2000;

const isThin = (rate: LinkRate | null): boolean =>
  rate !== null && rate.BytesPerSecond < THIN_BYTES_PER_SECOND && rate.AgoMs < RECENT_MS;

/** Whether transfers have lately filled the link at a low rate. */
export const isThinLink = ({ Sent, Received }: LinkFigures): boolean => isThin(Sent) || isThin(Received);

/** Whether its round trip is longer than that of a healthy link across an ocean. */
export const isDistantLink = ({ RoundTripMs, ByUrl }: LinkFigures): boolean =>
  (RoundTripMs ?? 0) > DISTANT_MS * (ByUrl ? URL_ROUND_TRIPS : 1);

/** Whether the link is thin or distant. */
export const isSlowLink = (link: LinkFigures): boolean => isThinLink(link) || isDistantLink(link);

function rateText({ BytesPerSecond }: LinkRate): string {
  const kbits = Number(((BytesPerSecond * 8) / 1000).toPrecision(2));
  return kbits < 1000 ? `${kbits} kbit/s` : `${kbits / 1000} Mbit/s`;
}

const seconds = (ms: number): string => `${Math.round(ms / 1000)} s`;

/** Names a slow link and its figures, in whole sentences. */
export function slowLinkText(link: LinkFigures): string {
  const { From, To, RoundTripMs, Sent, Received } = link;
  const kind = isThinLink(link) ? (isDistantLink(link) ? "thin and distant" : "thin") : "distant";
  const rates = [
    ...(Sent === null ? [] : [`${rateText(Sent)} to ${To} (${seconds(Sent.AgoMs)} ago)`]),
    ...(Received === null ? [] : [`${rateText(Received)} to ${From} (${seconds(Received.AgoMs)} ago)`]),
  ];
  const trip = RoundTripMs === null ? "is not measured yet" : `is ${Math.max(1, Math.round(RoundTripMs))} ms`;
  const rate = rates.length === 0 ? "no large transfer has shown its rate" : `it carried ${rates.join(" and ")}`;
  return `The link between ${From} and ${To} is ${kind}: its round trip ${trip}, and ${rate}.`;
}

/** Says what lags because of a slow link. */
export function slowLinkEffect(link: LinkFigures): string {
  const { From, To, Datacenter, BetweenVoters, EntriesBehind = 0, ReplicationLagMs = 0 } = link;
  const what = isDistantLink(link) ? "All" : "Large";
  if (Datacenter !== undefined) {
    const lag = ReplicationLagMs < LAG_MS_MIN ? "" : ` Replication is ${seconds(ReplicationLagMs)} behind.`;
    return `${what} requests to ${Datacenter} are slow, and so is replication from there.${lag}`;
  }
  const lag =
    EntriesBehind === 0 ? "" : ` ${To} lacks ${EntriesBehind} log ${EntriesBehind === 1 ? "entry" : "entries"}.`;
  if (BetweenVoters) return `Writes wait for this link whenever a majority needs it.${lag}`;
  return link.EntriesBehind === undefined
    ? `${what} requests at ${From} are slow.`
    : `Writes reach ${To} late, so its stale reads are older and its other reads wait.${lag}`;
}
