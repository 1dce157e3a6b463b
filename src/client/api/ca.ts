// The CA: https://developer.hashicorp.com/consul/api-docs/connect/ca
import type { CaConfiguration, CaRoots, LeafCertificate } from "../../types/ca.ts";
import { type Read, type ReadOptions, type RequestOptions, segment, type Transport } from "../transport.ts";

/** Roots, service certificates and the service CA's configuration. */
export interface CaArea {
  roots(options?: ReadOptions): Promise<Read<CaRoots>>;
  /** A service's certificate and private key. Watch it to get each renewal. */
  leaf(service: string, options?: ReadOptions): Promise<Read<LeafCertificate>>;
  configuration(options?: RequestOptions): Promise<Read<CaConfiguration>>;
  /** Replaces the configuration. With `rotate`, the servers also generate a new root. */
  configure(configuration: Partial<CaConfiguration>, options?: RequestOptions & { rotate?: boolean }): Promise<void>;
}

/** Creates the service CA's methods. */
export function caArea(transport: Transport): CaArea {
  return {
    roots: (options) => transport.read("agent/connect/ca/roots", options),
    leaf: (service, options) => transport.read(`agent/connect/ca/leaf/${segment(service)}`, options),
    configuration: (options) => transport.read("connect/ca/configuration", options),
    async configure(configuration, { rotate, ...options } = {}) {
      await transport.write("PUT", "connect/ca/configuration", options, { rotate }, configuration);
    },
  };
}
