// The configuration of the fleet's agents. Each has an address of its own on loopback, and the default ports.
import { join } from "node:path";

/** What all agents share. */
export interface Shared {
  serverDir: string;
  clientDir: string;
  gossipMs: number;
  probeMs: number;
  checkInterval: string;
  /** The address that every check connects to. */
  checked: string;
}

/** How many servers there are, and how many services each client agent has. */
export const SERVERS = 3;
export const SERVICES = 5;
/** The management token, and the token of applications. */
export const ROOT_TOKEN = "00000000-0000-4000-8000-00000000000a";
export const APP_TOKEN = "00000000-0000-4000-8000-00000000000b";

const GOSSIP_KEY = Buffer.alloc(32, "fleet").toString("base64");
const INSTANCES_OF_A_SERVICE = 50;
const HOSTS_IN_A_NETWORK = 250;

/** The names, addresses and tokens of the agents, by their numbers. */
export const serverName = (at: number): string => `server-${at}`;
export const serverAddress = (at: number): string => `127.1.0.${at + 1}`;
export const clientName = (at: number): string => `client-${at}`;
export const clientToken = (at: number): string => `00000000-0000-4000-9000-${String(at).padStart(12, "0")}`;
const clientAddress = (at: number): string =>
  `127.2.${Math.floor(at / HOSTS_IN_A_NETWORK)}.${(at % HOSTS_IN_A_NETWORK) + 1}`;

/** The services of one client agent. */
export const serviceNames = (at: number): string[] =>
  Array.from({ length: SERVICES }, (_, each) => `app-${Math.floor(at / INSTANCES_OF_A_SERVICE)}-${each}`);

function common({ gossipMs, probeMs }: Shared, address: string, tokens: object): object {
  return {
    bind_addr: address,
    client_addr: address,
    log_level: "warn",
    encrypt: GOSSIP_KEY,
    acl: { enabled: true, default_policy: "deny", tokens },
    retry_join: Array.from({ length: SERVERS }, (_, at) => serverAddress(at)),
    gossip_lan: {
      gossip_interval: `${gossipMs}ms`,
      probe_interval: `${probeMs}ms`,
      probe_timeout: `${probeMs / 2}ms`,
    },
  };
}

/** The settings of a server. */
export const serverSettings = (shared: Shared, at: number): object => ({
  ...common(shared, serverAddress(at), { initial_management: ROOT_TOKEN, agent: ROOT_TOKEN }),
  server: true,
  bootstrap_expect: SERVERS,
  node_name: serverName(at),
  data_dir: join(shared.serverDir, serverName(at)),
});

/** The settings of a client agent, whose services have this tag. */
export const clientSettings = (shared: Shared, at: number, tag: string): object => ({
  ...common(shared, clientAddress(at), { agent: clientToken(at), config_file_service_registration: clientToken(at) }),
  node_name: clientName(at),
  data_dir: join(shared.clientDir, clientName(at)),
  services: serviceNames(at).map((name, each) => ({
    name,
    port: 9000 + each,
    tags: [tag],
    check: { tcp: shared.checked, interval: shared.checkInterval },
  })),
});
