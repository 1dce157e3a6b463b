// Uses two bundles of the client in one process, and ends only if all goes well:
//
//   two-builds-child.ts work|count|exit ADDRESS FIRST_BUNDLE SECOND_BUNDLE
import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { pathToFileURL } from "node:url";
import type * as Client from "../../src/client/index.ts";
import { eventually, pace } from "../support/eventually.ts";

const [scenario, address, ...files] = process.argv.slice(2) as [string, string, ...string[]];
const builds: (typeof Client)[] = [];
for (const file of files) {
  const loaded = await import(pathToFileURL(file).href);
  builds.push(loaded.default ?? loaded);
}
/** A busy machine must not make a read give up. */
const patient = { timeoutMs: 100_000 };

/** Locks, registers and watches with a client of each build. */
async function work(options: Client.ClientOptions): Promise<void> {
  const name = randomUUID();
  const clients = builds.map(({ createClient }) => createClient(options));
  const [first, second] = clients as [Client.Client, Client.Client];

  const key = `locks/${name}`;
  const held = await first.lock(key);
  await (await second.lock(`${key}-other`)).release();
  assert.equal(await second.lock(key, { tryForMs: 0 }), null);
  const waiting = second.lock(key);
  await held.release();
  await (await waiting).release();

  const services = clients.map((client) => client.discover(name, patient));
  const values = clients.map((client, at) => client.kv.follow(name, builds[at]!.text, patient));
  const count = (expected: number) =>
    eventually(`both see ${expected} instances`, () =>
      services.every((each) => each.lookup().value?.length === expected),
    );
  for (const [at, client] of clients.entries()) {
    await client.register({ Name: name, ID: `${name}-${at}`, Address: "127.0.0.1", Port: 8000 + at });
    await count(at + 1);
    const value = randomUUID();
    await client.kv.put(name, value);
    await eventually("both see the value", () => values.every((each) => each.lookup().value === value));
  }

  await first.close();
  await eventually("the other client goes on", () => services[1]!.lookup().value?.length === 1);
  await second.close();
  assert.deepEqual((await second.catalog.service(name)).value, []);
}

/** Two names lead to the agent, and each client loses the one that it uses. */
async function failOver(): Promise<void> {
  let used = "";
  let dead = "";
  const options: Client.ClientOptions = {
    addresses: ["a.test", "b.test"],
    async fetch(url, init) {
      const { origin } = new URL(url);
      if (origin === dead) throw new TypeError("connect ECONNREFUSED");
      used = origin;
      return fetch(url.replace(origin, address), init);
    },
  };
  for (const client of builds.map(({ createClient }) => createClient(options))) {
    const key = randomUUID();
    dead = "";
    await client.kv.put(key, "before");
    dead = used;
    await client.kv.put(key, "after");
    assert.equal(await (await fetch(`${address}/v1/kv/${key}?raw`)).text(), "after");
  }
}

/** Prints how many calls run at once, if each client makes one and the process allows one. */
async function countCalls(): Promise<void> {
  let running = 0;
  let most = 0;
  const counting: Client.ClientFetch = (url, init) => {
    most = Math.max(most, ++running);
    return fetch(url, init).finally(() => running--);
  };
  await Promise.all(
    builds.map(({ createClient }) => createClient({ address, fetch: counting, concurrency: 1 }).kv.get("a")),
  );
  console.log(`${most} at once`);
}

/** Leaves watches behind whose connections hold the process. */
async function leaveWatches(): Promise<void> {
  let skippedMs = 0;
  const now = performance.now.bind(performance);
  performance.now = () => now() + skippedMs;
  const replicas = [];
  for (const { createClient, text } of builds) {
    // The client cannot find this request's socket.
    const client = createClient({ address, fetch: (url, init) => fetch(`${url}&`, init) });
    replicas.push(client.kv.follow("a", text, patient));
    await replicas.at(-1)!.ready();
    // Timers that start together would disconnect together by chance.
    await pace(1000);
  }
  Object.assign(globalThis, { replicas });
  setInterval(() => (skippedMs += 60_000), 1000).unref();
}

if (scenario === "exit") await leaveWatches();
else if (scenario === "count") await countCalls();
else {
  await work({ address });
  await work({ addresses: [address, address.replace("127.0.0.1", "localhost")] });
  await failOver();
  await countCalls();
}
