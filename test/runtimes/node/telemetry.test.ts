import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { type AddressInfo, createServer } from "node:net";
import { join } from "node:path";
import { after, test } from "node:test";
import { hostUsage } from "../../../runtimes/node/host/usage.ts";
import { sendStatsd } from "../../../runtimes/node/telemetry/statsd-sender.ts";
import type { StatsdAddress } from "../../../src/config/config-types.ts";
import { eventually, temporaryDir } from "../../support/eventually.ts";

const dir = temporaryDir();
after(dir.remove);

const host = "127.0.0.1";
const LINES = Array.from({ length: 300 }, (_, at) => `name:${at}|c|#tag:é`);
const ALL = Buffer.from(`${LINES.join("\n")}\n`);
const send = (address: StatsdAddress, lines = LINES) => sendStatsd(address, lines, new AbortController().signal);

test("statsd over UDP sends whole lines in packets that fit one network frame", async () => {
  const packets: Buffer[] = [];
  const socket = createSocket("udp4").on("message", (packet) => packets.push(Buffer.from(packet)));
  await once(socket.bind(0, host), "listening");
  try {
    await send({ network: "udp", host, port: socket.address().port });
    await eventually("all lines", () => Buffer.concat(packets).equals(ALL));
    assert.ok(packets.length <= 5 && packets.every((packet) => packet.length <= 1400 && packet.at(-1) === 10));
  } finally {
    socket.close();
  }
});

for (const network of ["tcp", "unix"] as const)
  test(`statsd over a ${network} stream: lines arrive, and a closed server is an error`, async () => {
    const chunks: Buffer[] = [];
    const path = join(dir.path, "stream");
    const server = createServer((socket) => socket.on("data", (chunk) => chunks.push(Buffer.from(chunk))));
    await once(server.listen(network === "tcp" ? { host, port: 0 } : { path }), "listening");
    const address =
      network === "tcp" ? { network, host, port: (server.address() as AddressInfo).port } : { network, path };
    const length = Buffer.from(network === "tcp" ? [] : [ALL.length & 0xff, ALL.length >> 8, 0, 0]);
    try {
      await send(address);
      await eventually("all lines", () => Buffer.concat(chunks).equals(Buffer.concat([length, ALL])));
    } finally {
      await once(server.close(), "close");
    }
    await assert.rejects(send(address));
  });

test("statsd over Unix datagrams never blocks on a full socket", async () => {
  const address = { network: "unix", path: join(dir.path, "datagrams") } as const;
  const program = `import socket, sys
s = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM); s.bind(sys.argv[1]); print("ready")
print(len(s.recv(9000))); sys.stdin.read()`;
  const receiver = spawn("python3", ["-uc", program, address.path]);
  let output = "";
  receiver.stdout.on("data", (chunk) => (output += chunk));
  try {
    await eventually("the receiver", () => output.includes("ready"));
    await send(address);
    await eventually("the datagram", () => output.includes(String(ALL.length)));
    await assert.rejects(send(address, Array(1100).fill("x".repeat(4100))), /missing, full/);
  } finally {
    receiver.kill();
    await once(receiver, "close");
  }
});

test("the host's memory, CPU and disk usage figures are plausible", async () => {
  const { memory, cores, disk } = await hostUsage(dir.path);
  assert.ok(memory.available > 2 ** 24 && memory.available < memory.total);
  assert.ok(cores.length > 0 && cores.every(({ user, system, idle, all }) => all > 0 && user + system + idle <= all));
  assert.ok(disk !== null && disk.available > 0 && disk.used + disk.available <= disk.size);
  assert.equal((await hostUsage(join(dir.path, "missing"))).disk, null);
});
