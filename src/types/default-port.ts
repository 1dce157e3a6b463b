// The port of a service that has named ports.
import type { NodeService } from "./records.ts";

/** The port for clients that expect only one. Consul stores 0 beside named ports, and fills this in when it is read. */
export const defaultPort = ({ Port, Ports }: Pick<NodeService, "Port" | "Ports">): number =>
  Ports?.find(({ Default }) => Default)?.Port ?? Port;
