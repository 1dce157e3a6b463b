// The program of `holders-stay-alive.node.test.ts`. Its agent is in memory, so only the client can keep it alive.
import { setTimeout } from "node:timers";
import { createClient } from "../../src/client/index.ts";
import { FakeStore } from "./fake-store.ts";

/** Prints only if something else keeps the process alive. */
const survive = (what: string): Promise<void> =>
  new Promise((resolve) => void setTimeout(() => resolve(console.log(what)), 100).unref());

async function main(): Promise<void> {
  const { agent } = new FakeStore();
  const client = createClient({
    fetch: async (url, init) => (url.includes("/catalog/") ? Response.json(true) : agent.fetch(url, init)),
  });
  const lock = await client.lock("k");
  await survive("lock");
  await lock.release();
  await client.lead("k", () => survive("lead"));
  await client.register({ Name: "a", ID: "a" }, { node: { Node: "n", Address: "10.0.0.2" } });
  await survive("registration");
  await using _held = await client.lock("k");
  await Promise.all([client.lock("k").catch(({ name }) => console.log(name)), client.close()]);
}

// A top-level await would itself keep some runtimes alive.
void main();
