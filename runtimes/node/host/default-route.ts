// Finds the interface with the default route, from /proc on Linux and from the `route` command elsewhere.
import { spawnSync } from "node:child_process";
import { readFileSync } from "node:fs";

/** Route flags from route(8): the route is usable, and the route rejects its traffic. */
const UP = 0x1;
const REJECT = 0x200;
const COMMAND_TIMEOUT_MS = 5000;

interface Route {
  /** The interface's name; on Windows its address. */
  via: string;
  metric: number;
}

/**
 * Returns the name of the default route's interface (its address on Windows), preferring IPv4 to IPv6. Returns "" if
 * there is no default route, and undefined if the routes cannot be read.
 */
export function defaultInterface(platform: NodeJS.Platform = process.platform): string | undefined {
  if (platform === "linux") {
    const ipv4 = readProcFile("/proc/net/route");
    const ipv6 = readProcFile("/proc/net/ipv6_route");
    if (ipv4 === undefined && ipv6 === undefined) return undefined;
    return best(linuxRoutes(ipv4 ?? "")) || best(linuxRoutes6(ipv6 ?? ""));
  }
  if (platform === "win32") {
    const printed = output("route", ["print", "0.0.0.0"]);
    return printed === undefined ? undefined : best(windowsRoutes(printed));
  }
  const printed = output("route", ["-n", "get", "default"]) ?? output("route", ["-n", "get", "-inet6", "default"]);
  return printed === undefined ? undefined : bsdInterface(printed);
}

function best(routes: readonly Route[]): string {
  return routes.reduce((a, b) => (b.metric < a.metric ? b : a), { via: "", metric: Number.POSITIVE_INFINITY }).via;
}

function fieldsOf(text: string): string[][] {
  return text.split("\n").map((line) => line.trim().split(/\s+/));
}

/** The default routes in `/proc/net/route`. All numbers except the metric are hexadecimal. */
export function linuxRoutes(table: string): Route[] {
  return fieldsOf(table)
    .filter(([, to, , flags = "", , , , mask]) => to === "00000000" && mask === "00000000" && isUsable(flags))
    .map(([via = "", , , , , , metric]) => ({ via, metric: Number(metric) }));
}

/** The default routes of `/proc/net/ipv6_route`, whose numbers are all hexadecimal. */
export function linuxRoutes6(table: string): Route[] {
  return fieldsOf(table)
    .filter(([to = "", bits, , , , , , , flags = ""]) => /^0{32}$/.test(to) && bits === "00" && isUsable(flags))
    .map((fields) => ({ via: fields[9] ?? "", metric: Number.parseInt(fields[5] ?? "", 16) }));
}

function isUsable(flags: string): boolean {
  const set = Number.parseInt(flags, 16);
  return (set & UP) !== 0 && (set & REJECT) === 0;
}

/**
 * Parses the default routes from `route print`. The columns are network, mask, gateway (possibly localized words),
 * interface address and metric. Persistent routes for the next boot have no address.
 */
export function windowsRoutes(printed: string): Route[] {
  return fieldsOf(printed)
    .filter((fields) => fields[0] === "0.0.0.0" && fields[1] === "0.0.0.0" && fields.length > 4)
    .map((fields) => ({ via: fields.at(-2) ?? "", metric: Number(fields.at(-1)) }));
}

/** Parses the interface from `route get` on macOS and the BSDs; "" if there is none. */
export function bsdInterface(printed: string): string {
  return /^\s*interface:\s*(\S+)/m.exec(printed)?.[1] ?? "";
}

/** The interface's flag bits on Linux; undefined elsewhere. */
export function interfaceFlags(name: string): number | undefined {
  const flags = Number(readProcFile(`/sys/class/net/${name}/flags`) ?? Number.NaN);
  return Number.isNaN(flags) ? undefined : flags;
}

/** The text of a file of the kernel, or undefined if it cannot be read. */
export function readProcFile(path: string): string | undefined {
  try {
    return readFileSync(path, "utf8");
  } catch {
    return undefined;
  }
}

function output(command: string, args: readonly string[]): string | undefined {
  const { status, stdout } = spawnSync(command, args, {
    encoding: "utf8",
    timeout: COMMAND_TIMEOUT_MS,
    stdio: ["ignore", "pipe", "ignore"],
  });
  return status === 0 ? stdout : undefined;
}
