// Reads the flags of `connect envoy` that name addresses and certificates. They mean what they mean in Consul, because
// Nomad and existing scripts pass them.
import { readCaDirectory, tokenOf } from "../../../cli/agent-address-and-token.ts";
import { CliError, type Invocation, UsageError } from "../../../cli/command.ts";
import { failed } from "../../../cli/error-text.ts";
import { ClientError } from "../../../client/transport.ts";
import { asciiFileText } from "../../../config/file-text.ts";
import { parseBool } from "../../../util/parse-bool.ts";
import { joinHostPort } from "../../../util/ip-address.ts";
import { type BootstrapInput, hostAndPort, type PairFiles } from "../xds/resources/envoy-bootstrap.ts";
import { passedPath } from "./passed-paths.ts";

const USUAL_PORT = 8502;

/** How Envoy reaches the agent. @throws CliError */
export async function agentForEnvoy(call: Invocation): Promise<Pick<BootstrapInput, "agent" | "tls" | "token">> {
  const { flags, io } = call;
  const { env } = io;
  const connection = await call.connection();
  const { address } = connection;
  const token = await tokenOf(connection);
  const ownCa = await authorities(
    call,
    flags.string("grpc-ca-file") || env.CONSUL_GRPC_CACERT,
    flags.string("grpc-ca-path") || env.CONSUL_GRPC_CAPATH,
  );
  const given = flags.string("grpc-addr") || env.CONSUL_GRPC_ADDR;
  const [url, hasTls] = given ? [given, false] : await askAgent(call, new URL(address), ownCa !== "");
  const [, scheme = "", rest = ""] = /^(?:(https?|unix):\/\/)?(.*)$/is.exec(url)!;
  const isUnix = scheme.toLowerCase() === "unix";
  const agent = isUnix
    ? { path: rest }
    : hostAndPort("-grpc-addr", rest.replace(/^:/, "localhost:").replace(/\/$/, ""));
  if (!(hasTls || scheme.toLowerCase() === "https" || (given && isUnix && ownCa !== "")))
    return { agent, token, tls: null };
  const ca =
    ownCa ||
    (await authorities(
      call,
      flags.string("ca-file") || env.CONSUL_CACERT,
      flags.string("ca-path") || env.CONSUL_CAPATH,
    ));
  if (ca === "")
    throw new CliError("Envoy needs a CA to verify the agent's gRPC port: give -grpc-ca-file or -ca-file.");
  const serverName = flags.string("tls-server-name") || env.CONSUL_TLS_SERVER_NAME;
  const hosts = "path" in agent ? [] : /^(?:127\.|::1$)/.test(agent.host) ? [agent.host, "localhost"] : [agent.host];
  const names = parseBool(env.CONSUL_HTTP_SSL_VERIFY ?? "") === false ? [] : serverName ? [serverName] : hosts;
  // Not -client-cert: Nomad passes its own, which a job's Envoy must not use.
  return { agent, token, tls: { ca, names, own: await pairOf(call, "grpc-client-cert", "grpc-client-key") } };
}

/** Returns the address of a gRPC listener, and whether it has TLS. */
async function askAgent(call: Invocation, http: URL, hasCa: boolean): Promise<[string, boolean]> {
  const host = http.hostname.replace(/^\[(.*)\]$/, "$1");
  const self = await (await call.client()).agent.self().catch((error: unknown) => {
    if (error instanceof ClientError && error.status === 403) return null;
    return failed("Failed to ask the agent for its gRPC port")(error);
  });
  const wantsTls = hasCa || http.protocol === "https:";
  if (self === null) {
    const guess = joinHostPort(host, wantsTls ? USUAL_PORT + 1 : USUAL_PORT);
    call.warn(
      `Warning: the token lacks agent:read, so the agent's gRPC port is assumed to be ${guess}. -grpc-addr sets it.`,
    );
    return [guess, wantsTls];
  }
  const { GRPCAddrs, GRPCTLSAddrs } = self.value.DebugConfig as Record<string, string[] | undefined>;
  const plain = GRPCAddrs ?? [];
  const secure = GRPCTLSAddrs ?? [];
  const isTls = secure.length > 0 && (wantsTls || plain.length === 0);
  const all = (isTls ? secure : plain).map((url) =>
    url.replace(/^tcp:\/\//, "").replace(/^(?:0\.0\.0\.0|\[::\])(?=:)/, http.hostname),
  );
  const found = all.find((each) => each.startsWith(`${http.hostname}:`)) ?? all[0];
  if (found !== undefined) return [found, isTls];
  throw new CliError(
    "The agent does not listen for gRPC. Set ports.grpc (usually 8502) or ports.grpc_tls, and restart it. If one is set, the agent's log says why it stays closed.",
  );
}

/** How Envoy serves its metrics. @throws CliError */
export async function prometheusOf(call: Invocation): Promise<BootstrapInput["prometheus"]> {
  const { flags } = call;
  const path = flags.string("prometheus-scrape-path") || "/metrics";
  const port = flags.string("prometheus-backend-port");
  if (!path.startsWith("/")) throw new UsageError("-prometheus-scrape-path must start with /");
  if (!/^\d*$/.test(port) || Number(port) > 65_535) throw new UsageError("-prometheus-backend-port must be a port");
  const own = await pairOf(call, "prometheus-cert-file", "prometheus-key-file");
  const ca = await authorities(call, flags.string("prometheus-ca-file"), flags.string("prometheus-ca-path"));
  if ((own === null) !== (ca === ""))
    throw new UsageError("TLS for metrics needs -prometheus-cert-file, -prometheus-key-file and a CA, all together");
  return { path, backendPort: Number(port), tls: own && { ca, own } };
}

async function pairOf(call: Invocation, certFlag: string, keyFlag: string): Promise<PairFiles | null> {
  const cert = await passedPath(call, certFlag, call.flags.string(certFlag));
  const key = await passedPath(call, keyFlag, call.flags.string(keyFlag));
  if ((cert === "") !== (key === "")) throw new UsageError(`Give both -${certFlag} and -${keyFlag}, or neither`);
  return cert === "" ? null : { cert, key };
}

/**
 * Reads the CAs from a file or a directory, or returns "" if neither is named. It keeps only the certificates, because
 * the file may also hold a key, and Envoy's bootstrap may be handed on.
 */
async function authorities(call: Invocation, file = "", directory = ""): Promise<string> {
  if (file === "" && directory === "") return "";
  const text = file ? asciiFileText(await call.readFile(file, "CA file")) : await readCaDirectory(call.io, directory);
  const found = text.match(/-----BEGIN CERTIFICATE-----[^-]*-----END CERTIFICATE-----/g);
  if (found === null) throw new CliError(`${file || directory} contains no certificate in PEM format`);
  return `${found.join("\n")}\n`;
}
