// The part of the platform that carries calls between agents, and reports their progress.

/** Calls another agent: delivers the bytes to its `peer(path, bytes)` and returns the result. */
export interface Peers {
  /**
   * @param sending called when the connection is up and the bytes are being sent, if the transport can detect that.
   * @param datacenter the recipient's, if it is not this agent's. TLS checks the recipient's certificate against it.
   * @param tracker for a transport that can report progress. Any other ignores it, and obeys `timeoutMs`.
   * @throws OperationalError `unreachable` if the call definitely did not arrive (`isRefused`: connection refused),
   * `timeout` if no reply came in time, `outcome-unknown` if the connection closed between call and reply,
   * `unsupported` if the peer does not serve this path.
   */
  call(
    address: string,
    path: string,
    body: Uint8Array,
    timeoutMs: number,
    sending?: () => void,
    datacenter?: string,
    tracker?: CallTracker,
  ): Promise<Uint8Array>;
  /** The TLS connection that would carry this call, if it is open already and has a channel binding. */
  connectionFor?(call: PlannedCall): OutgoingConnection | null;
}

/** What a transport chooses a connection by. */
export interface PlannedCall {
  readonly address: string;
  readonly path: string;
  readonly body: Uint8Array;
  readonly datacenter: string | undefined;
  readonly tracker: CallTracker | undefined;
}

/** One TLS connection between two agents. It is the same object for as long as the connection lasts. */
export interface TlsConnection {
  /** The channel binding of RFC 9266. Both ends have the same, unless somebody between them ends TLS. */
  readonly binding: Uint8Array;
}

/** The caller's end of a TLS connection. */
export interface OutgoingConnection extends TlsConnection {
  /** Uses this connection and no other. @throws as `Peers.call`. */
  call(path: string, body: Uint8Array, timeoutMs: number, tracker?: CallTracker): Promise<Uint8Array>;
}

/**
 * The kind of a call. No kind should wait behind another. `control` is for Raft's heartbeats, votes and read indexes,
 * `bulk` for entries, pages and snapshots, and `request` for the rest.
 */
export type CallKind = "control" | "request" | "bulk";

/** Follows the progress of one call, and decides when it has failed. */
export interface CallTracker {
  readonly kind: CallKind;
  /** What a write is about. It must not overtake a call whose subject starts with this one, or is the start of it. */
  readonly subject?: string | undefined;
  readonly link: LinkMeter;
  /** Says what carries the call. From then on the tracker ends it, and `timeoutMs` does not count. */
  carriedBy(carrier: CallCarrier): void;
  /** Says that the whole call has left, and that no later call of its kind will arrive before it. */
  sent(): void;
}

/** A transport's view of one call. */
export interface CallCarrier {
  /** For how many milliseconds nothing has arrived on the call's connection. */
  readonly quietMs: number;
  /** True if the receiver reports the arrival of a large call. Otherwise it is silent until it has the whole. */
  readonly isConfirmed: boolean;
  /** How much of the reply has arrived. */
  readonly replyBytes: number;
  /** Makes the call fail, as at the end of `timeoutMs`. Does nothing if it has ended. */
  timeOut(): void;
}

/** The way that bytes take, as the caller sees it. */
export type Direction = "sent" | "received";

/** Takes what a transport observes on the link to one address. */
export interface LinkMeter {
  /** Null until it has been measured. */
  readonly roundTripMs: number | null;
  measured(roundTripMs: number): void;
  /** Says that these bytes have just crossed the link, `tookMs` after the bytes that they waited behind. */
  carried(direction: Direction, bytes: number, tookMs: number): void;
  /** Says that bytes have arrived. */
  heard(): void;
  /**
   * How long the peer may be silent.
   * @param workMs how long it may be silent on a link without delay. By default it answers at once.
   * @param unseenBytes what it must receive first, without reporting that. By default, all large calls in flight.
   */
  silenceMs(workMs?: number, unseenBytes?: number): number;
}
