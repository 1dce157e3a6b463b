// User events: https://developer.hashicorp.com/consul/api-docs/event
import { serializable } from "../json.ts";
import type { Body, Read, ReadOptions, RequestOptions, Transport } from "../transport.ts";
import { segment } from "../transport.ts";
import type { UserEvent } from "../types.ts";
import { parseJson } from "../json.ts";

/** Regular expressions that a receiver must match. */
export interface EventFilters {
  node?: string;
  service?: string;
  tag?: string;
}

export interface EventArea {
  fire(name: string, payload?: Body, options?: RequestOptions & EventFilters): Promise<UserEvent>;
  /** Lists the events this agent has seen, oldest first. The index changes with the list but is not monotonic. */
  list(options?: ReadOptions & { name?: string }): Promise<Read<UserEvent[]>>;
}

type WireEvent = Omit<UserEvent, "Payload"> & { Payload: string | null };

export function eventArea(transport: Transport): EventArea {
  const decode = (event: WireEvent): UserEvent =>
    serializable({ ...event, Payload: Uint8Array.fromBase64(event.Payload ?? "") });
  return {
    async fire(name, payload, { node, service, tag, ...options } = {}) {
      const query = { node, service, tag };
      const path = `event/fire/${segment(name)}`;
      const { text } = await transport.ask({ method: "PUT", path, query, options, body: payload });
      return decode(parseJson(text) as WireEvent);
    },
    async list(options = {}) {
      const read = await transport.read<WireEvent[]>("event/list", options, { name: options.name });
      return serializable({ ...read, value: read.value.map(decode) });
    },
  };
}
