// Makes the client that the unstorage driver uses, from the driver's options and the environment.
import { type Client, type ClientOptions, createClient } from "../../src/client/app-client.ts";
import type { ClientFetch, TokenSource } from "../../src/client/transport.ts";
import { agentUrl } from "../../src/util/agent-url.ts";

/** How the driver reaches the datacenter. */
export interface DriverConnection {
  /** A client to use in place of the options below. `dispose` leaves it open. */
  client?: Client | undefined;
  /** Default: the variable CONSUL_HTTP_ADDR, or else "127.0.0.1:8500". CONSUL_HTTP_SSL=true makes any address HTTPS. */
  address?: string | undefined;
  /** Several agents to fail over between, in place of `address`. */
  addresses?: readonly string[] | undefined;
  /** Default: the variable CONSUL_HTTP_TOKEN. Prefer that, because Nitro writes the options into its build. */
  token?: TokenSource | undefined;
  /** Default: the agent's own. */
  datacenter?: string | undefined;
  /** As for `createClient`. */
  fetch?: ClientOptions["fetch"];
  /** A Worker's service binding, or in Nitro its name. */
  binding?: string | { fetch: ClientFetch } | undefined;
}

interface Environments {
  /** Nitro puts a Worker's bindings here when a request arrives. */
  __env__?: Record<string, unknown>;
  process?: { env?: Record<string, unknown> };
}

/** @throws TypeError if one option would make the driver ignore another */
export function checkConnection(options: DriverConnection): void {
  const ignored = (["address", "addresses", "token", "datacenter", "fetch", "binding"] as const).find(
    (name) => options[name],
  );
  if (options.client && ignored) throw new TypeError(`give only one of the options client and ${ignored}`);
  if (options.address && options.addresses) throw new TypeError("give only one of the options address and addresses");
  if (options.binding && options.fetch) throw new TypeError("give only one of the options binding and fetch");
}

/** Reads the environment, which a Worker gets with its first request. @throws TypeError if it is invalid */
export function connect({ address, addresses, token, datacenter, fetch, binding }: DriverConnection): Client {
  const ssl = sslVariable(token !== undefined);
  const urlOf = (given: string): string => {
    // An invalid address is passed on unchanged, so that `createClient` says what is wrong with it.
    if (typeof given !== "string" || !given.trim()) return given;
    const { url, unixSocket } = agentUrl(given.trim(), ssl);
    if (unixSocket) throw new TypeError("the driver can use no Unix socket: give it an HTTP address");
    return url;
  };
  const one = addresses ? undefined : (address ?? variable("CONSUL_HTTP_ADDR"));
  return createClient({
    // Without an address, the client knows that a `fetch` may lead to any agent.
    address: one ? urlOf(one) : ssl && !addresses ? agentUrl("", ssl).url : undefined,
    addresses: Array.isArray(addresses) ? addresses.map(urlOf) : addresses,
    token: token ?? variable("CONSUL_HTTP_TOKEN"),
    datacenter,
    fetch: typeof binding === "string" ? bindingNamed(binding) : (binding ?? fetch),
  });
}

function lookUp(name: string): unknown {
  const global = globalThis as Environments;
  return global.__env__?.[name] ?? global.process?.env?.[name];
}

function variable(name: string): string | undefined {
  const value = lookUp(name);
  if (value === undefined || typeof value === "string") return value;
  throw new TypeError(`${name} must be a variable or a secret with a text value`);
}

function sslVariable(hasOwnToken: boolean): string | undefined {
  try {
    // A Worker's variable may be a boolean.
    return lookUp("CONSUL_HTTP_SSL")?.toString();
  } catch (error) {
    // On Deno, a program that gives all options needs no permission to read variables.
    if (!hasOwnToken) throw error;
    return undefined;
  }
}

function bindingNamed(name: string): { fetch: ClientFetch } {
  const found = lookUp(name) as { fetch: ClientFetch } | undefined;
  if (typeof found?.fetch === "function") return found;
  if (!(globalThis as Environments).__env__)
    throw new TypeError(
      `there is no service binding ${JSON.stringify(name)} to look up: only Nitro on Workers finds one by its name. ` +
        `In another Worker, pass { binding: env.${name}, token: env.CONSUL_HTTP_TOKEN }. Elsewhere, leave binding out`,
    );
  throw new TypeError(
    `there is no service binding ${JSON.stringify(name)}: add it to the Worker's services, or leave out the option binding`,
  );
}
