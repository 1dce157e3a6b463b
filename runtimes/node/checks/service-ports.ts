// Ports by name, as in "localhost:ssh". See services(5).
import { readFileSync } from "node:fs";

/** Go knows these on a machine without the file. */
const WELL_KNOWN = `domain 53/udp
domain 53/tcp
ftp 21/tcp
ftps 990/tcp
gopher 70/tcp
http 80/tcp
https 443/tcp
imap2 143/tcp
imap3 220/tcp
imaps 993/tcp
pop3 110/tcp
pop3s 995/tcp
smtp 25/tcp
ssh 22/tcp
submissions 465/tcp
telnet 23/tcp`;

let ports: Map<string, number> | undefined;

/** Implements `Platform.portNamed`. */
export function portNamed(name: string, protocol: "tcp" | "udp" = "tcp"): number | undefined {
  return (ports ??= portsIn(`${WELL_KNOWN}\n${machineServices()}`)).get(`${name.toLowerCase()}/${protocol}`);
}

function machineServices(): string {
  try {
    return readFileSync("/etc/services", "utf8");
  } catch {
    return "";
  }
}

function portsIn(text: string): Map<string, number> {
  const found = new Map<string, number>();
  for (const line of text.toLowerCase().split("\n")) {
    const [name, place = "", ...aliases] = line.replace(/#.*/, "").trim().split(/\s+/);
    const [, port, protocol] = /^(\d+)\/(\w+)$/.exec(place) ?? [];
    if (port !== undefined) for (const each of [name, ...aliases]) found.set(`${each}/${protocol}`, Number(port));
  }
  return found;
}
