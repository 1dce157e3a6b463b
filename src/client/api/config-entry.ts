// Configuration entries: https://developer.hashicorp.com/consul/api-docs/config
import type { ConfigEntry, Uint64 } from "../../types/records.ts";
import type { ConfigEntryDefinition } from "../definitions.ts";
import { type Read, type ReadOptions, type RequestOptions, segment, type Transport } from "../transport.ts";

/** Options for a check-and-set write. */
export interface CasOptions extends RequestOptions {
  /** Write only if the entry has this ModifyIndex. With 0, write only if it does not exist. */
  cas?: Uint64;
}

/** A service, and the peers that it is exported to. */
export interface ExportedService {
  Service: string;
  Consumers: { Peers?: string[] };
}

/** Configuration entries by kind and name. */
export interface ConfigArea {
  /** Null when there is no such entry. */
  get(kind: string, name: string, options?: ReadOptions): Promise<Read<ConfigEntry | null>>;
  list(kind: string, options?: ReadOptions): Promise<Read<ConfigEntry[]>>;
  /**
   * Returns false if the `cas` check fails. It takes any kind and field. To have them checked, write
   * `satisfies ConfigEntryDefinition` after the entry.
   */
  set(
    entry: (ConfigEntryDefinition | { Kind: string & {} }) & Record<string, unknown>,
    options?: CasOptions,
  ): Promise<boolean>;
  /** Returns false if the `cas` check fails. */
  delete(kind: string, name: string, options?: CasOptions): Promise<boolean>;
  /** The services in the `exported-services` entry, with "*" expanded. */
  exportedServices(options?: ReadOptions): Promise<Read<ExportedService[]>>;
}

/** Creates the configuration entry methods. */
export function configArea(transport: Transport): Required<ConfigArea> {
  const path = (kind: string, name: string): string => `config/${segment(kind)}/${segment(name)}`;
  return {
    get: (kind, name, options) => transport.read(path(kind, name), options, {}, null),
    list: (kind, options) => transport.read(`config/${segment(kind)}`, options),
    set: (entry, { cas, ...options } = {}) => transport.write("PUT", "config", options, { cas }, entry),
    exportedServices: (options) => transport.read("exported-services", options),
    async delete(kind, name, { cas, ...options } = {}) {
      // Without cas the answer is an empty object.
      return (await transport.write<unknown>("DELETE", path(kind, name), options, { cas })) !== false;
    },
  };
}
