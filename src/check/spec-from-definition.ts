// Converts a check definition from a file or request into the spec that the scheduler runs.
import type { ParsedCheck } from "../config/definitions/check-definition.ts";
import { OperationalError } from "../types/error.ts";
import type { CheckSpec, CheckTarget } from "./spec.ts";

/** @throws OperationalError `invalid-request` if the check type is invalid. `checkFault` catches this earlier. */
export function checkSpec(definition: ParsedCheck): CheckSpec {
  return {
    intervalMs: definition.intervalMs,
    timeoutMs: definition.timeoutMs,
    successBeforePassing: definition.successBeforePassing,
    failuresBeforeWarning: definition.failuresBeforeWarning,
    failuresBeforeCritical: definition.failuresBeforeCritical,
    deregisterCriticalServiceAfterMs: definition.deregisterCriticalServiceAfterMs,
    outputBytesMax: definition.outputBytesMax,
    ...targetOf(definition),
  };
}

function targetOf(definition: ParsedCheck): CheckTarget {
  const { type: kind, tlsServerName, tlsSkipVerify } = definition;
  const tls = { tlsServerName, tlsSkipVerify };
  switch (kind) {
    case "ttl":
      return { kind, ttlMs: definition.ttlMs };
    case "http": {
      const { http: url, method, header: headers, body, disableRedirects } = definition;
      return { kind, url, method, headers, body, disableRedirects, ...tls };
    }
    case "tcp":
      return { kind, address: definition.tcp, useTls: definition.tcpUseTls, ...tls };
    case "alias":
      return { kind, node: definition.aliasNode, serviceId: definition.aliasService };
    case "script":
      return { kind, args: definition.args };
    case "udp":
      return { kind, address: definition.udp };
    case "docker":
      return { kind, container: definition.dockerContainerId, args: definition.args };
    case "os_service":
      return { kind, service: definition.osService };
    case "grpc": {
      const [address = "", ...service] = definition.grpc.split("/");
      return { kind, address, service: service.join("/"), useTls: definition.grpcUseTls, ...tls };
    }
    case "h2ping":
      return { kind, address: definition.h2ping, useTls: definition.h2pingUseTls, ...tls };
    default:
      throw new OperationalError("invalid-request", "Check type is not valid");
  }
}
