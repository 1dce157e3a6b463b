// Makes each kind of request with a token. Its arguments are an address, and "works" or "fails".
import assert from "node:assert/strict";
import { cliFetch } from "../../runtimes/node/cli/fetch.ts";
import { verifiedFetch } from "../../runtimes/node/tls/outside-fetch.ts";
import { openStorage } from "../../runtimes/storage/unstorage.ts";
import { createClient } from "../../src/client/client.ts";
import { createClient as createCommandClient } from "../../src/client/command-client.ts";
import { text } from "../../src/client/index.ts";
import { createClient as createRoutingClient } from "../../src/client/routing/index.ts";

const [address, outcome, more] = process.argv.slice(2) as [string, string, string?];
const token = "secret";
const wrapper = (url: string, init: RequestInit): Promise<Response> => fetch(url, init);

const tasks: (() => Promise<unknown>)[] = [];
for (const options of [{ address }, { addresses: [address] }, { address, fetch: wrapper }]) {
  const client = createClient({ ...options, token });
  const key = `k${tasks.length}`;
  tasks.push(
    () => client.kv.get(key),
    () => client.kv.put(key, "1"),
    () => client.kv.put("empty", ""),
    () => client.kv.put("stream", new Blob(["a"]).stream()),
    () => client.kv.increment(key),
    () => client.kv.delete("empty"),
    () => client.snapshot.save().then(({ value }) => new Response(value).arrayBuffer()),
    async () => {
      const replica = client.kv.follow(key, text);
      await replica.ready();
      await client.kv.put(key, "new");
      for await (const { value } of replica.changes()) if (value === "new") break;
    },
    () =>
      createRoutingClient({ ...options, token })
        .discover(key)
        .ready(),
  );
}
if (more) {
  const { kv } = createCommandClient({ address, token, ...cliFetch({}).light });
  tasks.push(() => kv.put("a", "1"));
}
if (more === "with storage")
  tasks.push(
    async () => (await openStorage(`${address.replace("//", "//user:secret@")}/v1/kv`)).set("a", new Uint8Array(1)),
    () => verifiedFetch(new Request(`${address}/v1/kv/a`)).then((response) => assert.equal(response.status, 200)),
  );

if (outcome === "works") for (const task of tasks) await task();
else await Promise.all(tasks.map((task) => assert.rejects(task, /redirect to .* was not followed/, String(task))));
process.exit(0);
