// Counts the queries that Linux has dropped because a socket's buffer was full: see proc_net(5).
import { readFile } from "node:fs/promises";
import { isPermitted } from "../lookup/resolver-files.ts";

const TABLES = ["/proc/self/net/udp", "/proc/self/net/udp6"];
const INTERVAL_MS = 2000;

/** Sums the last column over the sockets of a local port. */
export function dropsIn(table: string, port: number): number {
  const rows = new RegExp(`^ *\\d+: [\\dA-F]+:${port.toString(16).padStart(4, "0")} .* (\\d+) *$`, "gim");
  return [...table.matchAll(rows)].reduce((sum, [, drops]) => sum + Number(drops), 0);
}

/** Returns a function to call while a port is busy. It reports new drops a little later. */
export function watchKernelDrops(dropped: (count: number) => void): (port: number) => void {
  let known = 0;
  let timer: NodeJS.Timeout | undefined;
  const read = async (port: number): Promise<void> => {
    let total = 0;
    for (const path of TABLES)
      if (isPermitted({ name: "read", path })) total += dropsIn(await readFile(path, "latin1").catch(() => ""), port);
    if (total > known) dropped(total - known);
    known = total;
    timer = undefined;
  };
  return (port) => void (timer ??= setTimeout(() => void read(port), INTERVAL_MS).unref());
}
