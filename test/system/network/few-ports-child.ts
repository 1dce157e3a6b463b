// The client of the scene `few-ports.ts`. Its arguments are the agent's host and port.
import assert from "node:assert/strict";
import { readlinkSync, readFileSync, writeFileSync } from "node:fs";
import { once } from "node:events";
import { createServer } from "node:net";
import { setTimeout } from "node:timers/promises";
import { createClient } from "../../client/tested-client.ts";
import { eventually } from "../../support/eventually.ts";

const [host, port] = process.argv.slice(2) as [string, string];
const address = `http://${host}:${port}`;
const client = createClient({ address });
const behind = createClient({ address: `http://${host}:8307` });
const traced = createClient({ address, fetch: (url, init) => fetch(url, init) });

// These settings belong to a network namespace, and must not be those of the machine.
assert.match(readFileSync("/proc/1/cmdline", "utf8"), /few-ports\.ts/);
assert.equal(readlinkSync("/proc/self/ns/net"), readlinkSync("/proc/1/ns/net"));
const set = (name: string, value: string): void => writeFileSync(`/proc/sys/net/ipv4/${name}`, value);

async function failures(write: () => Promise<unknown>): Promise<number> {
  let count = 0;
  for (let left = 800; left; left--) await write().catch(() => count++);
  return count;
}

const found: Record<string, unknown> = {};
const expected: Record<string, unknown> = {};
let firstPort = 10_000;
for (const [name, write] of Object.entries({
  puts: () => client.kv.put("a", "1"),
  deletes: () => client.kv.delete("a"),
  "empty puts": () => client.kv.put("a", ""),
  "puts behind a 307": () => behind.kv.put("a", "1"),
  "increments through a program's fetch": () => traced.kv.increment("n"),
})) {
  set("ip_local_port_range", `${firstPort} ${firstPort + 499}`);
  firstPort += 500;
  found[name] = await failures(write);
  expected[name] = 0;
}

// Other writes through a program's `fetch` need a port each, and the manual names this remedy.
set("ip_local_port_range", `${firstPort} ${firstPort + 499}`);
firstPort += 500;
set("tcp_tw_reuse", "1");
// Linux reuses a port after a second, so these are 250 writes a second at most.
found["puts with tcp_tw_reuse"] = await failures(() => Promise.all([traced.kv.put("a", "1"), setTimeout(4)]));
expected["puts with tcp_tw_reuse"] = 0;

// The only port is taken, and there is no connection to this address yet.
await once(createServer().listen(firstPort), "listening");
set("ip_local_port_range", `${firstPort} ${firstPort}`);
const unsent = await createClient({ address: `http://127.0.0.1:${port}` })
  .kv.put("a", "1")
  .then(String, String);
assert.match(unsent, /EADDRNOTAVAIL|Cannot assign requested address/);
// An app's POST is passed on to another instance only if it is known to be unsent.
const tried: string[] = [];
set("ip_local_port_range", "20000 20499");
for (const Address of ["127.0.0.2", "127.0.0.3"])
  await client.agent.registerService({ ID: Address, Name: "web", Address, Port: 8080 });
const web = client.discover("web", {
  fetch(url, init) {
    tried.push(url);
    return fetch(url, init);
  },
});
await eventually("both instances are known", () => web.lookup().value.length === 2);
set("ip_local_port_range", `${firstPort} ${firstPort}`);
await assert.rejects(web.fetch("/order", { method: "POST", body: "1" }));
found["instances tried"] = new Set(tried).size;
expected["instances tried"] = 2;
found["may have happened"] = unsent.includes("may have happened");
assert.deepEqual(found, { ...expected, "may have happened": false });
process.exit(0);
