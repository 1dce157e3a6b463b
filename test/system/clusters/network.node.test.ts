// The virtual network must not disturb the tests that run beside it.
import assert from "node:assert/strict";
import { execFile, execFileSync } from "node:child_process";
import { once } from "node:events";
import { createServer } from "node:net";
import { test } from "node:test";
import { promisify } from "node:util";
import { Network, whyNoNetwork } from "./network.ts";

const skip = whyNoNetwork() ?? false;

test("a private network reaches this machine, but gives it no private address", { skip }, async (t) => {
  const network = Network.make(1, "private");
  t.after(() => network.remove());
  const subnet = network.places[0].address.replace(/\d+$/, "");
  assert.ok(!execFileSync("ip", ["-4", "-o", "addr"], { encoding: "utf8" }).includes(`inet ${subnet}`));

  const server = createServer((socket) => socket.end(socket.remoteAddress));
  t.after(() => server.close());
  await once(server.listen(0, network.ownAddress), "listening");
  const call = ["bash", "-c", `cat < /dev/tcp/${network.ownAddress}/${server.address().port}`];
  for (let moves = 0; moves < 2; moves++) {
    const { address, enter } = network.places[0];
    assert.equal((await promisify(execFile)(enter[0], [...enter.slice(1), ...call])).stdout, address);
    network.move(0);
  }
});
