// Locates the agent: flags first, then the environment, then http://127.0.0.1:8500. Variable names follow
// https://developer.hashicorp.com/consul/commands#environment-variables
import type { ClientOptions } from "../client/app-client.ts";
import type { TokenSource } from "../client/transport.ts";
import { asciiFileText } from "../config/file-text.ts";
import type { FlagSpec, FlagValues } from "../config/flag-parser.ts";
import { parseBool } from "../util/parse-bool.ts";
import { agentUrl } from "../util/agent-url.ts";
import { utf8 } from "../util/bytes.ts";
import { withoutOwnSecret } from "../util/shown-path.ts";
import { CliError, UsageError } from "./cli-error.ts";
import type { CliIo, Fetch, CliTransportOptions } from "./io.ts";

const group = "HTTP API Options";
const ADDRESSES_MAX = 10;
/**
 * Matches a single address that has commas in its path, and so is not a list. A further address would have a colon,
 * before its port.
 */
const WITH_PATH = /^(?:unix:\/\/|(?:\w+:\/\/)?[^,/]+\/(?!\/))[^:]*$/i;

/** The flags of every command that talks to an agent. */
export const connectionFlags: readonly FlagSpec[] = [
  {
    name: "http-addr",
    type: "string",
    placeholder: "address",
    group,
    usage:
      "Address and port of the agent: an IP address or a DNS name, optionally prefixed with http:// or https://, or unix:// and the path of a socket. Also CONSUL_HTTP_ADDR. The default is http://127.0.0.1:8500. CONSUL_HTTP_SSL=true turns TLS on for any address. Unless the command must go to one particular agent, the flag also takes several addresses, separated by commas, and uses one that answers.",
  },
  {
    name: "token",
    type: "string",
    group,
    usage:
      "ACL token of the requests. Also CONSUL_HTTP_TOKEN. Without one, the agent's default token or else the anonymous token is used.",
  },
  {
    name: "token-file",
    type: "string",
    placeholder: "path",
    group,
    usage:
      "File that holds the ACL token. A command that keeps running follows its changes. Also CONSUL_HTTP_TOKEN_FILE.",
  },
  {
    name: "ca-file",
    type: "string",
    placeholder: "path",
    group,
    usage: "PEM file of CA certificates to trust. Also CONSUL_CACERT.",
  },
  {
    name: "ca-path",
    type: "string",
    placeholder: "path",
    group,
    usage: "Directory of CA certificates to trust. Also CONSUL_CAPATH.",
  },
  {
    name: "client-cert",
    type: "string",
    placeholder: "path",
    group,
    usage: "PEM client certificate to present to the agent; needs -client-key. Also CONSUL_CLIENT_CERT.",
  },
  {
    name: "client-key",
    type: "string",
    placeholder: "path",
    group,
    usage: "Private key of -client-cert. Also CONSUL_CLIENT_KEY.",
  },
  {
    name: "tls-server-name",
    type: "string",
    placeholder: "name",
    group,
    usage: "Name that the agent's certificate must match. Also CONSUL_TLS_SERVER_NAME.",
  },
  {
    name: "datacenter",
    type: "string",
    placeholder: "name",
    group,
    usage: "Datacenter to ask. Without it, the agent's own.",
  },
  {
    name: "namespace",
    type: "string",
    placeholder: "name",
    group,
    usage: 'Kept for compatibility: only "default" exists. Also CONSUL_NAMESPACE.',
  },
  {
    name: "partition",
    type: "string",
    placeholder: "name",
    group,
    usage: 'Kept for compatibility: only "default" exists. Also CONSUL_PARTITION.',
  },
  {
    name: "stale",
    type: "bool",
    group,
    usage:
      "Let any server answer, not only the leader. This is faster and works without a leader, but the answer may be stale.",
  },
];

/** How to reach an agent. Each setting overrides the environment variable that its comment names. */
export interface ConnectionSettings {
  /** `host:port`, or a URL with `http://`, `https://` or `unix://`. CONSUL_HTTP_ADDR. */
  address?: string;
  /** CONSUL_HTTP_TOKEN. */
  token?: string;
  /** CONSUL_HTTP_TOKEN_FILE. */
  tokenFile?: string;
  datacenter?: string;
  /** A PEM file of CA certificates to trust instead of the runtime's. CONSUL_CACERT. */
  caFile?: string;
  /** A directory of such files, used if there is no `caFile`. CONSUL_CAPATH. */
  caPath?: string;
  /** A PEM file with the certificate to present. CONSUL_CLIENT_CERT. */
  certFile?: string;
  /** A PEM file with that certificate's key. CONSUL_CLIENT_KEY. */
  keyFile?: string;
  /** The name that the agent's certificate must have, if not the address's host. CONSUL_TLS_SERVER_NAME. */
  serverName?: string;
  /** False accepts any certificate. CONSUL_HTTP_SSL_VERIFY. */
  verify?: boolean;
}

/** What is needed to resolve the settings. */
export type ConnectionIo = Pick<CliIo, "env" | "readFile" | "listDir" | "stat" | "fetch" | "transport">;

/** How a command reaches one agent. A token from a file is a function, which returns the present one. */
export interface AgentConnection extends ClientOptions<TokenSource> {
  address: string;
  fetch: Fetch;
}

/** The present token of a connection, or "". */
export async function tokenOf({ token }: Pick<AgentConnection, "token">): Promise<string> {
  return (typeof token === "function" ? await token() : token) ?? "";
}

/** The addresses in `-http-addr`, or else the one in the environment. @throws CliError if they are invalid. */
export function addressesOf({ env }: CliIo, flags: FlagValues): readonly string[] {
  const given = flags.string("http-addr");
  if (!isList(given)) return [given || addressIn(env) || "127.0.0.1:8500"];
  const entries = given.split(",").map((entry) => entry.trim());
  // An empty address would mean the local agent, and usually comes from an unset variable.
  if (entries.includes("")) throw new UsageError("-http-addr has an empty entry: fill it, or remove its comma");
  const places = entries.map((entry) => locate(entry, env.CONSUL_HTTP_SSL));
  if (places.some(({ unixSocket }) => unixSocket !== undefined))
    throw new UsageError("A Unix socket cannot be part of a list in -http-addr: give it alone");
  if (new Set(places.map(({ url }) => url.startsWith("https:"))).size > 1)
    throw new UsageError(
      "-http-addr mixes HTTPS and plain HTTP, so a failover could expose the token: write https:// before each address",
    );
  const urls = places.map(({ url }) => url.replace(/\/+$/, ""));
  const distinct = entries.filter((_, at) => urls.indexOf(urls[at]!) === at);
  if (distinct.length > ADDRESSES_MAX)
    throw new UsageError(`-http-addr takes at most ${ADDRESSES_MAX} addresses: list only the servers`);
  return distinct;
}

const isList = (given: string): boolean => given.includes(",") && !WITH_PATH.test(given);

function addressIn({ CONSUL_HTTP_ADDR: address = "" }: CliIo["env"]): string {
  if (!isList(address)) return address;
  throw new CliError(
    "CONSUL_HTTP_ADDR takes one address, because other programs read it too. Give a list with -http-addr, or to the client as addresses.",
  );
}

/**
 * Resolves a command's connection flags for one address. A file may be a pipe, so call this only once.
 * @throws CliError as `resolveConnection` does.
 */
export async function connectionOf(io: CliIo, flags: FlagValues, address: string): Promise<AgentConnection> {
  refuseTenancy("namespace", flags.string("namespace") || io.env.CONSUL_NAMESPACE);
  refuseTenancy("partition", flags.string("partition") || io.env.CONSUL_PARTITION);
  const settings = {
    address,
    token: flags.string("token"),
    tokenFile: flags.string("token-file"),
    datacenter: flags.string("datacenter"),
    caFile: flags.string("ca-file"),
    caPath: flags.string("ca-path"),
    certFile: flags.string("client-cert"),
    keyFile: flags.string("client-key"),
    serverName: flags.string("tls-server-name"),
  };
  const { token, path, isFallback } = await resolveToken(io, settings);
  const connection = await agentOf(io, settings);
  if (!path) return { ...connection, token };
  const file = new (await import("./token-file.ts")).TokenFile(io, path, token, isFallback);
  return { ...connection, token: () => file.token() };
}

/** @throws CliError if an address, file or variable is invalid, or the runtime lacks the transport. */
export async function resolveConnection(io: ConnectionIo, settings: ConnectionSettings): Promise<ClientOptions> {
  const { token } = await resolveToken(io, settings);
  return { ...(await agentOf(io, settings)), token };
}

async function agentOf(io: ConnectionIo, settings: ConnectionSettings): Promise<Omit<AgentConnection, "token">> {
  const { env } = io;
  const { url: address, ...socket } = locate(settings.address || addressIn(env), env.CONSUL_HTTP_SSL);
  const transport: CliTransportOptions = socket;
  if (address.startsWith("https:")) await readTls(io, settings, transport);
  const headers: Record<string, string> = {};
  const auth = env.CONSUL_HTTP_AUTH;
  if (auth) headers.Authorization = `Basic ${utf8(auth.includes(":") ? auth : `${auth}:`).toBase64()}`;
  return {
    address,
    datacenter: settings.datacenter || undefined,
    headers,
    fetch: await openTransport(io, transport),
  };
}

/** The URL of an address, and its socket. @param ssl the value of CONSUL_HTTP_SSL. @throws CliError */
export function locate(given: string | undefined, ssl: string | undefined): ReturnType<typeof agentUrl> {
  try {
    const place = agentUrl(given, ssl);
    if (URL.canParse(place.url)) return place;
  } catch (error) {
    throw new CliError(`Error connecting to Consul agent: ${(error as Error).message}`, { cause: error });
  }
  const hint = /\S[\s;]+\S/.test(`${given}`) ? ". In -http-addr, separate addresses with commas" : "";
  throw new CliError(`Error connecting to Consul agent: bad address "${given}"${hint}`);
}

async function openTransport(io: ConnectionIo, options: CliTransportOptions): Promise<Fetch> {
  if (Object.keys(options).length === 0) return io.fetch;
  const what = options.unixSocket === undefined ? "Custom certificates" : "Unix sockets";
  if (io.transport === undefined)
    throw new CliError(`${what} are unsupported: this runtime cannot make such connections`);
  return io.transport(options).catch((error: Error) => {
    throw new CliError(`Error connecting to Consul agent: ${error.message}`, { cause: error });
  });
}

/** Refuses any name but "default". Silently using the default instead would be worse. */
function refuseTenancy(what: string, name: string | undefined): void {
  if (name && name !== "default")
    throw new CliError(
      `Error connecting to Consul agent: there is no ${what} "${name}": this build has only "default"`,
    );
}

/** Settings override the environment. Within each, a token file that is not empty overrides a literal token. */
async function resolveToken(
  io: ConnectionIo,
  { token, tokenFile }: ConnectionSettings,
): Promise<{ token: string | undefined; path: string | undefined; isFallback: boolean }> {
  const path = tokenFile || (token ? undefined : io.env.CONSUL_HTTP_TOKEN_FILE);
  const fromFile = path && (await readText(io, path, "token file")).trim();
  return { token: fromFile || token || io.env.CONSUL_HTTP_TOKEN || undefined, path, isFallback: !fromFile };
}

async function readTls(io: ConnectionIo, settings: ConnectionSettings, into: CliTransportOptions): Promise<void> {
  const { env } = io;
  const caFile = settings.caFile || env.CONSUL_CACERT;
  const caPath = settings.caPath || env.CONSUL_CAPATH;
  const cert = settings.certFile || env.CONSUL_CLIENT_CERT;
  const key = settings.keyFile || env.CONSUL_CLIENT_KEY;
  const serverName = settings.serverName || env.CONSUL_TLS_SERVER_NAME;
  if (caFile) into.ca = await readText(io, caFile, "CA file");
  else if (caPath) into.ca = await readCaDirectory(io, caPath);
  if (Boolean(cert) !== Boolean(key)) throw new CliError("Both client cert and client key must be provided");
  if (cert && key) {
    into.cert = await readText(io, cert, "client certificate");
    into.key = await readText(io, key, "client key");
  }
  if (serverName) into.serverName = serverName.replace(/^(?:\[(.*)\]|([^:]*)):\d*$/, "$1$2");
  if ((settings.verify ?? envBool(env, "CONSUL_HTTP_SSL_VERIFY")) === false) into.insecure = true;
}

/** Joins all files in a directory and its subdirectories. */
export async function readCaDirectory(io: ConnectionIo, directory: string): Promise<string> {
  const names = await io.listDir(directory).catch((error: Error) => {
    throw new CliError(`Error reading CA directory: ${error.message}`);
  });
  const texts: string[] = [];
  for (const path of names.map((name) => `${directory}/${name}`))
    texts.push(
      (await io.stat(path))?.isDirectory ? await readCaDirectory(io, path) : await readText(io, path, "CA file"),
    );
  return texts.join("\n");
}

async function readText(io: ConnectionIo, path: string, what: string): Promise<string> {
  try {
    return asciiFileText(await io.readFile(path));
  } catch (error) {
    const { message } = error as Error;
    const reason = /token|key/.test(what) ? withoutOwnSecret(message, path, error) : message;
    throw new CliError(`Error reading ${what}: ${reason}`, reason === message ? { cause: error } : {});
  }
}

function envBool(env: CliIo["env"], name: string): boolean | null {
  const value = env[name];
  if (value === undefined || value === "") return null;
  const parsed = parseBool(value);
  if (parsed === null) throw new CliError(`Could not parse ${name}: "${value}" is not a boolean`);
  return parsed;
}
