// Finds an agent's gRPC port, for the commands that write a client's bootstrap.
import { tokenOf } from "../../../cli/agent-address-and-token.ts";
import { CliError, type Invocation, UsageError } from "../../../cli/command.ts";
import { errorText } from "../../../cli/error-text.ts";
import type { FlagSpec } from "../../../config/flag-parser.ts";
import { quote } from "../../../util/quote.ts";
import { passedPath } from "./passed-paths.ts";

/** The flags that `findGrpc` reads. */
export const grpcFlags: readonly FlagSpec[] = [
  {
    name: "grpc-addr",
    type: "string",
    placeholder: "address",
    usage:
      "Host and port of the agent's gRPC listener, with https:// for TLS. Also CONSUL_GRPC_ADDR. Without it the agent is asked, which needs agent:read.",
  },
  {
    name: "grpc-ca-file",
    type: "string",
    placeholder: "path",
    usage:
      "PEM file of the CA that signed that listener's certificate. Also CONSUL_GRPC_CACERT. The default is -ca-file.",
  },
];

/** How a client reaches an agent. */
export interface AgentPlace {
  /** An IPv6 address has no brackets. */
  readonly host: string;
  readonly port: number;
  readonly token: string;
  /** Null for plain text. The values are paths, or "". */
  readonly tls: { readonly caFile: string; readonly certFile: string; readonly keyFile: string } | null;
}

const NO_PORT = `The agent does not listen for gRPC. Set ports.grpc (usually 8502) or ports.grpc_tls (8503) and restart it.
An agent on Cloudflare cannot serve gRPC.`;

/** The gRPC listener. @throws CliError that says what to do if there is none. */
export async function findGrpc(call: Invocation): Promise<AgentPlace> {
  const { flags, io } = call;
  const http = await httpPlace(call);
  const caFile = flags.string("grpc-ca-file") || io.env.CONSUL_GRPC_CACERT || "";
  const given = flags.string("grpc-addr") || io.env.CONSUL_GRPC_ADDR || "";
  if (given !== "") {
    const [, scheme, bracketed, name, port] = /^(?:(https?):\/\/)?(?:\[(.+)\]|([^:/\s]*)):(\d+)\/?$/.exec(given) ?? [];
    if (!(Number(port) >= 1 && Number(port) <= 65_535))
      throw new UsageError(`The gRPC address ${quote(given)} must be a host and a port, such as 127.0.0.1:8502`);
    const isTls = scheme === "https" || (scheme === undefined && caFile !== "");
    return {
      ...http,
      host: bracketed ?? (name || "127.0.0.1"),
      port: Number(port),
      tls: isTls ? await tlsFiles(call, caFile) : null,
    };
  }
  const { value } = await (await call.client()).agent.self().catch((error: unknown) => {
    throw new CliError(`Failed to ask the agent for its gRPC port, which -grpc-addr can give: ${errorText(error)}`);
  });
  const { Plaintext = -1, TLS = -1 } = (value as { xDS?: { Ports?: Record<string, number> } }).xDS?.Ports ?? {};
  // The token must not travel in plain text if it does not over HTTP.
  if (TLS > 0 && (Plaintext <= 0 || http.tls !== null || caFile !== ""))
    return { ...http, port: TLS, tls: await tlsFiles(call, caFile) };
  if (Plaintext <= 0) throw new CliError(NO_PORT);
  if (http.tls !== null) call.warn("The agent has no ports.grpc_tls, so this client will not use TLS.");
  return { ...http, port: Plaintext, tls: null };
}

/** The HTTP listener that the command uses. */
export async function httpPlace(call: Invocation): Promise<AgentPlace> {
  const connection = await call.connection();
  const { hostname, port, protocol } = new URL(connection.address);
  const isTls = protocol === "https:";
  return {
    host: hostname.replace(/^\[(.*)\]$/, "$1"),
    port: Number(port) || (isTls ? 443 : 80),
    token: await tokenOf(connection),
    tls: isTls ? await tlsFiles(call, "") : null,
  };
}

async function tlsFiles(call: Invocation, caFile: string): Promise<NonNullable<AgentPlace["tls"]>> {
  const { flags } = call;
  const { env } = call.io;
  // The client may start in another directory.
  const absolute = async (flag: string, given?: string): Promise<string> => {
    const path = await passedPath(call, flag, given);
    return path === "" || path.startsWith("/") || !env.PWD ? path : `${env.PWD}/${path}`;
  };
  return {
    caFile: await absolute(caFile ? "grpc-ca-file" : "ca-file", caFile || flags.string("ca-file") || env.CONSUL_CACERT),
    certFile: await absolute("client-cert", flags.string("client-cert") || env.CONSUL_CLIENT_CERT),
    keyFile: await absolute("client-key", flags.string("client-key") || env.CONSUL_CLIENT_KEY),
  };
}
