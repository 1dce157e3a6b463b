// What Bun cannot do before 1.4. There, the servers of `node:tls`, `node:http` and `node:http2` ignore a socket that is
// handed to them (open-port.ts), so a port would open and never answer.
import type { AgentConfig } from "../../src/config/config-types.ts";
import { tlsSettingInUse, usesTlsBetweenAgents } from "../../src/config/tls-config.ts";
import { OperationalError } from "../../src/types/error.ts";
import { needsNewerBun } from "../unsupported-runtime.ts";
import { BUN_WITH_SOCKET_HANDOVER, SERVERS_IGNORE_HANDED_SOCKETS } from "./workarounds.ts";

/** @param what a setting or a command @throws OperationalError on an old Bun */
export function refuseOnOldBun(what: string): void {
  const line = needsNewerBun(what, BUN_WITH_SOCKET_HANDOVER);
  if (line !== null) throw new OperationalError("unsupported", line);
}

/**
 * Refuses TLS on a port. TLS settings that no port uses are harmless.
 * @param isAlone whether the ports for other agents stay closed
 * @throws OperationalError on an old Bun
 */
export function refuseTlsOnOldBun(config: AgentConfig, isAlone: boolean = false): void {
  if (!SERVERS_IGNORE_HANDED_SOCKETS) return;
  const { addresses, tls, gossipLan, server } = config;
  if (!isAlone && (server || gossipLan.port > 0) && usesTlsBetweenAgents(config)) refuseOnOldBun("TLS between agents");
  const hasCertificate = tls.https.certFile !== "" || tls.enrols || tls.isManaged;
  if (hasCertificate && addresses.https.length + addresses.dnsTls.length > 0)
    refuseOnOldBun(tlsSettingInUse(config) ?? "TLS");
}

/** Names the settings with which an agent runs on an old Bun, but not in full. */
export function oldBunWarnings({ addresses, httpConfig, limits, server }: AgentConfig): string[] {
  if (!SERVERS_IGNORE_HANDED_SOCKETS) return [];
  const simpleOnly = "Until then, only simple requests are answered there, and none with a chunked body.";
  const limited: [isSet: boolean, what: string, effect: string][] = [
    [addresses.http.some(({ type }) => type === "unix"), "HTTP on a Unix socket", simpleOnly],
    [httpConfig.writeTimeoutMs > 0, "HTTP with http_config.write_timeout", simpleOnly],
    [server && limits.rpcMaxConnsPerClient > 0, "limits.rpc_max_conns_per_client", "Until then, it has no effect."],
  ];
  return limited.flatMap(([isSet, what, effect]) =>
    isSet ? `${needsNewerBun(what, BUN_WITH_SOCKET_HANDOVER)} ${effect}` : [],
  );
}

/** For `validate`: what the agent would warn of. @throws OperationalError if it would not start. */
export function checkOldBun(config: AgentConfig): string[] {
  refuseTlsOnOldBun(config);
  const { grpc, grpcTls } = config.addresses;
  const wantsGrpc = grpc.length > 0 || (grpcTls.length > 0 && config.settings.has("ports.grpc_tls"));
  const closed = wantsGrpc ? needsNewerBun("gRPC", BUN_WITH_SOCKET_HANDOVER) : null;
  return [...oldBunWarnings(config), ...(closed === null ? [] : [`${closed} Until then, its ports stay closed.`])];
}
