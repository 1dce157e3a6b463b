// Keeps the last 256 user events that this agent received. https://developer.hashicorp.com/consul/api-docs/event
import { decode, encode } from "../codec/value.ts";
import { loadPatterns, patternTest } from "../filter/regex.ts";
import type { StoredTable } from "../platform.ts";
import { isOverQuota } from "../types/error.ts";
import { isUuid } from "../util/bytes.ts";

/** A user event. The filters are regular expressions that each receiver evaluates. */
export interface ReceivedEvent {
  ID: string;
  Name: string;
  Payload: Uint8Array | null;
  NodeFilter: string;
  ServiceFilter: string;
  TagFilter: string;
  Version: number;
  LTime: number;
}

/** The service fields that event filters match against. */
interface EventTarget {
  readonly Service: string;
  readonly Tags: readonly string[] | null;
}

/** How many events are kept. */
const KEPT = 256;
const EVENT_VERSION = 1;
/** All events share one row, because rows are billed and an event is small. */
const ROW = "recent";
/** The gossip name of all user events. Their own name is in the payload. */
export const USER_EVENT = "consul:event";

/** The events that one agent has seen. */
export class Events {
  readonly #table: StoredTable | undefined;
  #loaded: readonly ReceivedEvent[] | null = null;
  readonly #waiting = new Set<() => void>();
  /** Whether an event is meant for this node; null before `start`. */
  #isMine: ((event: ReceivedEvent) => boolean) | null = null;
  /**
   * Events that cannot be filtered yet: they came before `start`, or while RE2, the regular expression engine, loads.
   */
  readonly #early: ReceivedEvent[] = [];

  /** @param table keeps the events while the agent sleeps */
  constructor(table?: StoredTable) {
    this.#table = table;
  }

  get #events(): readonly ReceivedEvent[] {
    if (this.#loaded !== null) return this.#loaded;
    const stored = this.#table?.get(ROW);
    return (this.#loaded = stored === undefined ? [] : (decode(stored) as ReceivedEvent[]));
  }

  /** Starts filtering events. Call it once the local services are loaded. */
  start(nodeName: string, services: ReadonlyMap<string, { readonly service: EventTarget }>): void {
    const targets = (): EventTarget[] => Array.from(services.values(), ({ service }) => service);
    this.#isMine = (event) => isEventFor(event, nodeName, targets());
    this.#sift();
  }

  /** Records the received events that are meant for this node, in their order. */
  #sift(): void {
    if (this.#isMine === null) return;
    const loading = this.#early.some((event) => event.NodeFilter + event.ServiceFilter !== "") ? loadPatterns() : null;
    if (loading === null) for (const event of this.#early.splice(0).filter(this.#isMine)) this.note(event);
    // If RE2 cannot be loaded, the newest events stay, and the next one tries again.
    else
      loading.then(
        () => this.#sift(),
        () => this.#early.splice(0, this.#early.length - KEPT),
      );
  }

  /** Records an event, unless it is a duplicate. */
  note(event: ReceivedEvent): void {
    if (this.#events.some(({ ID }) => ID === event.ID)) return;
    this.#loaded = [...this.#events.slice(1 - KEPT), event];
    try {
      this.#table?.set(ROW, encode(this.#events), 0);
    } catch (error) {
      // Storage is over its quota, but other agents have the event already, so it cannot be refused. It is saved with
      // the next event.
      if (!isOverQuota(error)) throw error;
    }
    for (const wake of Array.from(this.#waiting)) wake();
  }

  /** Records an event from the pool if it is meant for this node. Returns false if it cannot be decoded. */
  receive(payload: Uint8Array, time: number): boolean {
    const event = decodeEvent(payload, time);
    if (event === null) return false;
    this.#early.push(event);
    this.#sift();
    return true;
  }

  /** Oldest first. @param name "" for all, which is the same list until there is a new event. */
  list(name: string): readonly ReceivedEvent[] {
    return name === "" ? this.#events : this.#events.filter((event) => event.Name === name);
  }

  /**
   * Returns a list's `X-Consul-Index`, or 1 if the list is empty. It is derived from the newest event's id, so it can
   * only be compared for equality. It is a decimal string because it has 64 bits.
   */
  index(name: string): string {
    const last = this.list(name).at(-1);
    return last === undefined ? "1" : idIndex(last.ID);
  }

  /** Calls `wake` for every event. Returns a function that unsubscribes. */
  onEvent(wake: () => void): () => void {
    this.#waiting.add(wake);
    return () => this.#waiting.delete(wake);
  }
}

/** XORs the two halves of a UUID. */
function idIndex(id: string): string {
  const hex = id.replaceAll("-", "");
  return String(BigInt(`0x${hex.slice(0, 16)}`) ^ BigInt(`0x${hex.slice(16)}`));
}

/** Encodes an event for the pool, which adds the Lamport time itself. */
export function encodeEvent({
  ID,
  Payload,
  NodeFilter,
  ServiceFilter,
  TagFilter,
  Version,
  Name,
}: Omit<ReceivedEvent, "LTime">): Uint8Array {
  return encode({ ID, Name, Payload, NodeFilter, ServiceFilter, TagFilter, Version });
}

/** Decodes an untrusted event. Returns null if it is malformed or has an unknown version. */
export function decodeEvent(bytes: Uint8Array, LTime: number): ReceivedEvent | null {
  try {
    const { ID, Name, Payload, NodeFilter, ServiceFilter, TagFilter, Version } = decode(bytes) as Record<
      string,
      unknown
    >;
    const texts = [ID, Name, NodeFilter, ServiceFilter, TagFilter];
    if (!texts.every((text) => typeof text === "string") || !isUuid(ID as string) || Version !== EVENT_VERSION)
      return null;
    if (Payload !== null && !(Payload instanceof Uint8Array)) return null;
    return { ID, Name, Payload, NodeFilter, ServiceFilter, TagFilter, Version, LTime } as ReceivedEvent;
  } catch {
    // The bytes could not be decoded.
    return null;
  }
}

/**
 * Reports whether an event is meant for this node: the node name must match the node filter, and one local service must
 * match both the service and tag filters.
 */
export function isEventFor(
  event: Pick<ReceivedEvent, "NodeFilter" | "ServiceFilter" | "TagFilter">,
  nodeName: string,
  services: Iterable<EventTarget>,
): boolean {
  const { NodeFilter, ServiceFilter, TagFilter } = event;
  if (!patternTest(NodeFilter)(nodeName)) return false;
  if (ServiceFilter === "") return true;
  const isService = patternTest(ServiceFilter);
  const isTag = patternTest(TagFilter);
  for (const { Service, Tags } of services) {
    if (!isService(Service)) continue;
    if (TagFilter === "" || Tags?.some((tag) => isTag(tag)) === true) return true;
  }
  return false;
}
