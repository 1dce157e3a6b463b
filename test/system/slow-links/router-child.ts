// Carries IP packets between TUN devices, as links with a rate, a queue, a delay and losses would. Many kernels lack
// netem, which does the same. It runs on Bun, because a TUN device needs `ioctl`:
//   bun router-child.ts DEVICE=ADDRESS ...
// Each line of its input is an `Order`. It replies to each with the bytes carried so far, by sender and receiver, and
// exits when the input ends. See https://docs.kernel.org/networking/tuntap.html.
import assert from "node:assert/strict";
import { constants, openSync, writeSync } from "node:fs";
import type { Link, Order } from "./links.ts";

const TUNSETIFF = 0x400454ca;
const IFF_TUN_WITHOUT_HEADER = 0x1001;
const POLLIN = 1;
const PACKET_BYTES_MAX = 1500;
/** How many packets one device may hand over before the others get a turn. */
const PACKETS_A_TURN = 64;

const { symbols: libc } = process.getBuiltinModule("bun:ffi").dlopen("libc.so.6", {
  ioctl: { args: ["i32", "u64", "ptr"], returns: "i32" },
  ppoll: { args: ["ptr", "u64", "ptr", "ptr"], returns: "i32" },
  read: { args: ["i32", "ptr", "u64"], returns: "i32" },
  write: { args: ["i32", "ptr", "u64"], returns: "i32" },
});

/** One direction of a link. All connections share its queue. */
class Lane {
  readonly #link: Link;
  readonly #underWay: { dueMs: number; from: number; to: number; packet: Uint8Array }[] = [];
  /** When the last queued packet will have been sent. */
  #freeMs = 0;
  #packets = 0;

  constructor(link: Link) {
    this.#link = link;
  }

  get dueMs(): number {
    return this.#underWay[0]?.dueMs ?? Infinity;
  }

  take(from: number, to: number, packet: Uint8Array): void {
    const { kbits = Infinity, queueMs = 200, roundTripMs = 0, losesOneIn = Infinity } = this.#link;
    const nowMs = performance.now();
    this.#packets += 1;
    if (this.#packets % losesOneIn === 0 || this.#freeMs - nowMs > queueMs) return;
    this.#freeMs = Math.max(this.#freeMs, nowMs) + (packet.length * 8) / kbits;
    this.#underWay.push({ dueMs: this.#freeMs + roundTripMs / 2, from, to, packet });
  }

  deliver(): void {
    while (this.dueMs <= performance.now()) {
      const { from, to, packet } = this.#underWay.shift()!;
      carried[from]![to]! += packet.length;
      libc.write(hosts[to]!.fd, packet, packet.length);
    }
  }
}

function openDevice(name: string): number {
  const fd = openSync("/dev/net/tun", constants.O_RDWR | constants.O_NONBLOCK);
  const request = Buffer.alloc(40);
  request.write(name);
  request.writeUInt16LE(IFF_TUN_WITHOUT_HEADER, 16);
  assert.equal(libc.ioctl(fd, TUNSETIFF, request), 0, `the device ${name} cannot be made`);
  return fd;
}

const hosts = process.argv.slice(2).map((word) => {
  const [device, address] = word.split("=") as [string, string];
  return { fd: openDevice(device), address: Buffer.from(address.split(".").map(Number)).readUInt32BE() };
});
const perfect = new Lane({});
/** A lane that was replaced stays here, because its packets still arrive. */
const lanes = [perfect];
const paths = hosts.map(() => hosts.map(() => perfect));
const carried = hosts.map(() => hosts.map(() => 0));
const buffer = Buffer.alloc(PACKET_BYTES_MAX);
let input = "";

function readPackets(from: number): void {
  for (let turn = 0; turn < PACKETS_A_TURN; turn += 1) {
    const length = libc.read(hosts[from]!.fd, buffer, buffer.length);
    if (length <= 0) return;
    const isVersion4 = buffer[0]! >> 4 === 4;
    const to = hosts.findIndex(({ address }) => address === buffer.readUInt32BE(16));
    if (isVersion4 && to !== -1) paths[from]![to]!.take(from, to, new Uint8Array(buffer.subarray(0, length)));
  }
}

function lay(senders: readonly number[], receivers: readonly number[], link: Link): void {
  const lane = new Lane(link);
  lanes.push(lane);
  for (const from of senders) for (const to of receivers) paths[from]![to] = lane;
}

function readOrders(): void {
  const length = libc.read(0, buffer, buffer.length);
  if (length === 0) process.exit(0);
  const lines = (input + buffer.toString("latin1", 0, Math.max(0, length))).split("\n");
  input = lines.pop()!;
  for (const line of lines) {
    const order = JSON.parse(line) as Order;
    if (order !== null) {
      lay(order.these, order.those, order.link);
      lay(order.those, order.these, order.link);
    }
    writeSync(1, `${JSON.stringify(carried)}\n`);
  }
}

// Each pair is a `struct pollfd`. The upper half of its second number says what has happened.
const watched = new Int32Array([...hosts.map(({ fd }) => fd), 0].flatMap((fd) => [fd, POLLIN]));
const isReady = (at: number): boolean => watched[2 * at + 1]! >> 16 !== 0;
const timeout = new BigInt64Array(2);
for (;;) {
  const waitMs = Math.min(500, ...lanes.map(({ dueMs }) => dueMs - performance.now()));
  timeout[1] = BigInt(Math.ceil(Math.max(0, waitMs) * 1e6));
  if (libc.ppoll(watched, hosts.length + 1, timeout, null) > 0) {
    for (const at of hosts.keys()) if (isReady(at)) readPackets(at);
    if (isReady(hosts.length)) readOrders();
  }
  for (const lane of lanes) lane.deliver();
}
