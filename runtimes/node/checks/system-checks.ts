// UDP, Docker and OS service checks. Each kind is loaded on first use.
import { existsSync } from "node:fs";
import { delimiter, join } from "node:path";
import type { CheckOutcome } from "../../../src/check/alias.ts";
import type { CheckSpec, SystemCheckSpec } from "../../../src/check/spec.ts";
import { quote } from "../../../src/util/quote.ts";
import { HIDES_CLOSED_UDP_PORTS } from "../workarounds.ts";

/** A container's name becomes part of a URL path. */
const CONTAINER = /^\/?[a-z\d][\w.-]*$/i;
/** See systemd.unit(5). `systemctl` would treat other names as patterns or paths. */
const UNIT = /^[\w:.@\\-]{1,255}$/;

/** Returns why a check can never run on this runtime or machine, or null. */
export function checkRefusal(spec: CheckSpec): string | null {
  if (spec.kind === "udp" && HIDES_CLOSED_UDP_PORTS)
    return "Deno does not report closed UDP ports, so a UDP check would always pass: use Node or Bun, or a script check";
  if (spec.kind === "docker" && !CONTAINER.test(spec.container))
    return `${quote(spec.container)} is not a valid container name or ID`;
  if (spec.kind !== "os_service") return null;
  if (!UNIT.test(spec.service))
    return `${quote(spec.service)} is not a valid systemd unit name, such as "nginx.service"`;
  const directories = (process.env["PATH"] ?? "/usr/bin:/bin").split(delimiter);
  if (directories.some((directory) => existsSync(join(directory, "systemctl")))) return null;
  return "OS service checks need systemd, but systemctl is not in $PATH: use a script check";
}

/** Implements `Platform.systemCheck`. */
export async function systemCheck(spec: SystemCheckSpec, signal: AbortSignal): Promise<CheckOutcome> {
  // A saved check may have been accepted on another runtime.
  const refusal = checkRefusal(spec);
  if (refusal !== null) return { status: "critical", output: refusal };
  if (spec.kind === "udp") return (await import("./udp-probe.ts")).probeUdp(spec, signal);
  if (spec.kind === "docker") return (await import("./docker-probe.ts")).probeDocker(spec, signal);
  return (await import("./systemd-probe.ts")).probeUnit(spec, signal);
}
