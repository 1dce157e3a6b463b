// When a host publishes a port of a container or a virtual machine, the host's own connections to it do not arrive from
// loopback. This file finds the addresses from which they seem to come.
import { existsSync } from "node:fs";
import { endianness } from "node:os";
import { readProcFile } from "./default-route.ts";
import { ifAvailable, networkInterfaces } from "./system-answers.ts";

/**
 * How long the result is cached. Routes change seldom, and a web page must not be able to make the agent read them for
 * each request.
 */
const KEPT_MS = 10_000;

let kept: { atMs: number; addresses: readonly string[] } | null = null;

/** The IPv4 default gateways on Linux, and the container's own addresses under Podman. */
export function forwardingAddresses(): readonly string[] {
  // In a pod, a node port gives that address to browsers on every machine. `kubectl port-forward` uses loopback.
  if (process.env["KUBERNETES_SERVICE_HOST"]) return [];
  if (kept !== null && performance.now() - kept.atMs < KEPT_MS) return kept.addresses;
  const own = ifAvailable(() => existsSync("/run/.containerenv")) ? Object.values(networkInterfaces()).flat() : [];
  const addresses = [...gatewaysIn(readProcFile("/proc/net/route") ?? ""), ...own.map((each) => each?.address ?? "")];
  kept = { atMs: performance.now(), addresses };
  return addresses;
}

/** The table has addresses in hexadecimal, in the machine's byte order. */
function gatewaysIn(table: string): string[] {
  return [...table.matchAll(/^\S+\s+0{8}\s+([\dA-F]{8})\s/gm)].map(([, digits = ""]) => {
    const bytes = Buffer.from(digits, "hex");
    return (endianness() === "LE" ? bytes.swap32() : bytes).join(".");
  });
}
