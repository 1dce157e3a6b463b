// Refuses to start with unimplemented settings that an operator would rely on. Ignoring them would give a false
// impression of security, or leave the agent without its cluster.
import type { AgentConfig } from "../config/agent-config.ts";
import { OperationalError } from "../types/error.ts";

const INSTEAD_OF_TLS = "give all agents the same encrypt key (proconsul keygen prints one)";

/** @throws OperationalError `unsupported`, naming the setting and what to do instead. */
export function refuseUnsupported(config: AgentConfig): void {
  const refuse = (setting: string, why: string): never => {
    throw new OperationalError("unsupported", `${setting}: ${why}`);
  };
  for (const [setting, { addresses }] of [
    ["retry_join", config.retryJoin],
    ["retry_join_wan", config.retryJoinWan],
  ] as const) {
    const provider = addresses.find((address) => address.includes("="));
    if (provider !== undefined)
      refuse(
        setting,
        `this build does not support cloud auto-join (${provider.split(" ")[0]}); list the server addresses instead`,
      );
  }
  const { https, internalRpc, grpc } = config.tls;
  if (config.ports.https > 0)
    refuse("ports.https", "HTTPS is not in this build; put a proxy that terminates TLS in front of the HTTP port");
  if (https.verifyIncoming || internalRpc.verifyIncoming || grpc.verifyIncoming)
    refuse("tls.verify_incoming", "TLS is not in this build, so nothing would be verified; remove it");
  for (const setting of ["auto_encrypt.tls", "auto_config.enabled"])
    if (config.settings.get(setting) === true)
      refuse(
        setting,
        `this build gets neither certificates nor settings from servers; remove it, and ${INSTEAD_OF_TLS}`,
      );
  // Calls to an HTTPS anchor do use verified TLS, so the remaining settings are honoured.
  if (config.anchor.startsWith("https:")) return;
  const inTheClear = `TLS is not in this build, so agents would talk in the clear; remove it, and ${INSTEAD_OF_TLS}`;
  if (internalRpc.verifyServerHostname) refuse("tls.verify_server_hostname", inTheClear);
  if (internalRpc.verifyOutgoing || https.verifyOutgoing) refuse("tls.verify_outgoing", inTheClear);
}
