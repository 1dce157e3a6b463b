// A local virtual network with one namespace per server, joined by a bridge. This process is also on the bridge, so it
// can always reach every server. A cut is one-way: it points the sender's neighbour table at an unused MAC address.
// Frames are then dropped silently, as if a cable had been pulled.
import { execFileSync } from "node:child_process";
import type { Place } from "./group.ts";

const NOBODY = "02:00:5e:00:00:ff";
/** No real host uses the first (RFC 2544). An agent picks an address by itself only from the second (RFC 6598). */
const RANGES = { benchmarks: "198.18", private: "100.127" };
/** This machine's own end of a private network. With a second private address, other tests' agents could pick none. */
const BESIDE_PRIVATE = "198.19";
const SUBNETS = 250;
const HOST = 254;
/** A server's next address is this much higher. */
const MOVE = 50;
/** After this many moves, a server has its first address again. */
const ADDRESSES = 5;

const made = new Set<Network>();
process.on("exit", () => {
  for (const network of made) network.remove();
});
for (const signal of ["SIGINT", "SIGTERM"] as const) process.once(signal, () => process.exit(1));

let count = 0;

/** Returns the reason why this machine cannot create the network, or null if it can. */
export function whyNoNetwork(): string | null {
  if (process.platform !== "linux") return "network namespaces are Linux's";
  if (process.getuid?.() !== 0) return "network namespaces need root";
  try {
    Network.make(1).remove();
    return null;
  } catch (error) {
    return `network namespaces cannot be made: ${(error as Error).message.trim().split("\n").at(-1)}`;
  }
}

export class Network {
  /** The last part of each server's address. */
  readonly #hosts: number[];
  readonly #bridge: string;
  readonly #prefix: string;
  readonly #subnet: string;

  /** @throws Error when the machine does not allow it. */
  static make(servers: number, range: keyof typeof RANGES = "benchmarks"): Network {
    const network = new Network(servers, RANGES[range]);
    made.add(network);
    try {
      network.#build();
    } catch (error) {
      network.remove();
      throw error;
    }
    return network;
  }

  constructor(servers: number, range: string) {
    const number = count++;
    this.#prefix = `pc${process.pid}n${number}s`;
    this.#subnet = claimSubnet(range, process.pid + number);
    this.#bridge = bridgeOf(this.#subnet);
    this.#hosts = Array.from({ length: servers }, (_, i) => i + 1);
  }

  get places(): readonly Place[] {
    return this.#hosts.map((_, i) => ({ address: this.#address(i), enter: ["ip", "netns", "exec", this.#name(i)] }));
  }

  /** The address at which the servers reach this process. */
  get ownAddress(): string {
    return `${this.#subnet.replace(RANGES.private, BESIDE_PRIVATE)}.${HOST}`;
  }

  /** Gives a server a new address, and heals all cuts. Nothing answers at its old one. */
  move(server: number): void {
    ip("-n", this.#name(server), "addr", "del", `${this.#address(server)}/24`, "dev", "eth0");
    this.#hosts[server] = (this.#hosts[server]! + MOVE) % (MOVE * ADDRESSES);
    this.#giveAddress(server);
    this.heal();
  }

  /**
   * Gives a server a new namespace, as an engine does at each start of a container. A process that stays in the old one
   * keeps only loopback.
   */
  renew(server: number): void {
    ip("-n", this.#name(server), "link", "del", "eth0");
    ip("netns", "del", this.#name(server));
    this.#addNamespace(server);
    this.heal();
  }

  /** Drops traffic from one server to another. The reverse direction still works. */
  cut(from: number, to: number): void {
    this.#neighbour(from, to, NOBODY);
  }

  /** Cuts a server off from all others, both ways. */
  isolate(server: number): void {
    for (let other = 0; other < this.places.length; other += 1) if (other !== server) this.part([server], [other]);
  }

  /** Nothing passes between these two sides. */
  part(these: readonly number[], those: readonly number[]): void {
    for (const a of these)
      for (const b of those) {
        this.cut(a, b);
        this.cut(b, a);
      }
  }

  /** Each server reaches only its neighbours in a ring: every one sees a majority, and no two see the same one. */
  ring(): void {
    const { length } = this.places;
    for (let a = 0; a < length; a += 1)
      for (let b = 0; b < length; b += 1) {
        const apart = Math.min((a - b + length) % length, (b - a + length) % length);
        if (apart > length / 4) this.cut(a, b);
      }
  }

  heal(): void {
    this.#pairs((a, b) => this.#neighbour(a, b, mac(b)));
  }

  remove(): void {
    made.delete(this);
    for (let i = 0; i < this.places.length; i += 1) quietly("netns", "del", this.#name(i));
    quietly("link", "del", this.#bridge);
  }

  #build(): void {
    ip("addr", "add", this.ownAddress, "peer", `${this.#subnet}.0/24`, "dev", this.#bridge);
    ip("link", "set", this.#bridge, "up");
    for (let i = 0; i < this.places.length; i += 1) this.#addNamespace(i);
    this.heal();
  }

  #addNamespace(server: number): void {
    const name = this.#name(server);
    const outer = `${name}v`.slice(0, 15);
    ip("netns", "add", name);
    ip("link", "add", outer, "type", "veth", "peer", "name", "eth0", "netns", name);
    ip("link", "set", outer, "master", this.#bridge, "up");
    ip("-n", name, "link", "set", "eth0", "address", mac(server));
    ip("-n", name, "link", "set", "eth0", "up");
    ip("-n", name, "link", "set", "lo", "up");
    this.#giveAddress(server);
  }

  #giveAddress(server: number): void {
    ip("-n", this.#name(server), "addr", "add", `${this.#address(server)}/24`, "dev", "eth0");
    ip("-n", this.#name(server), "route", "replace", this.ownAddress, "dev", "eth0");
  }

  #pairs(each: (a: number, b: number) => void): void {
    for (let a = 0; a < this.places.length; a += 1)
      for (let b = 0; b < this.places.length; b += 1) if (a !== b) each(a, b);
  }

  #neighbour(of: number, to: number, address: string): void {
    ip(
      "-n",
      this.#name(of),
      "neigh",
      "replace",
      this.#address(to),
      "lladdr",
      address,
      "nud",
      "permanent",
      "dev",
      "eth0",
    );
  }

  #name(server: number): string {
    return `${this.#prefix}${server}`;
  }

  #address(server: number): string {
    return `${this.#subnet}.${this.#hosts[server]}`;
  }
}

const bridgeOf = (subnet: string): string => `pcb${subnet.replaceAll(".", "-")}`;

/** Finds a subnet that no interface has, and creates its bridge. Only one process can create a bridge of that name. */
function claimSubnet(range: string, from: number): string {
  // Node does not list a bridge without a carrier, which still has its route.
  const listed = execFileSync("ip", ["-4", "-o", "addr"], { encoding: "utf8" });
  const taken = Array.from(listed.matchAll(/ inet (\d+\.\d+\.\d+)\./g), ([, subnet]) => subnet);
  for (let at = from; at < from + SUBNETS; at += 1) {
    const subnet = `${range}.${at % SUBNETS}`;
    if (taken.includes(subnet)) continue;
    try {
      ip("link", "add", bridgeOf(subnet), "type", "bridge");
      return subnet;
    } catch (error) {
      if (!/File exists/.test(String(error))) throw error;
    }
  }
  throw new Error(`every subnet of ${range} is taken: remove the bridges that killed tests have left`);
}

const mac = (server: number): string => `02:00:5e:00:00:${String(server + 1).padStart(2, "0")}`;

/** Runs `ip`. @throws Error with its stderr. */
function ip(...words: readonly string[]): void {
  execFileSync("ip", words, { stdio: ["ignore", "ignore", "pipe"], encoding: "utf8" });
}

function quietly(...words: readonly string[]): void {
  try {
    ip(...words);
  } catch {
    // It was not there.
  }
}
