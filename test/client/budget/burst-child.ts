// Makes many calls at once, while it holds a lock and a registration. `bursts.slow.ts` starts this program.
import assert from "node:assert/strict";
import process from "node:process";
import { createClient, json } from "../../../src/client/index.ts";

const [address, token, name, count] = process.argv.slice(2);
const consul = createClient({ address, token });
const errors: unknown[] = [];
const lock = await consul.lock(`locks/${name}`, { sessionTtlMs: 10_000 });
const registration = await consul.register({ Name: name! }, { ttlMs: 3_000, onError: (error) => errors.push(error) });
const calls = [
  async (key) => assert.ok(await consul.kv.put(key, "1", { cas: 0 })),
  async (key) => assert.equal((await consul.kv.get(key)).value, null),
  async (key) => assert.equal(await consul.kv.entry(key, json<number>()).update((n) => (n ?? 0) + 1), 1),
  () => consul.kv.increment(`counts/${name}`),
];
// All processes begin together.
await consul.kv.put(`ready/${name}`, "");
for await (const { value } of consul.kv.entry(`go/${name}`, json()).watch()) if (value) break;
await Promise.all(Array.from({ length: +count! }, (_, at) => calls[at % calls.length]!(`keys/${name}/${at}`)));

assert.equal((await consul.kv.entry(`counts/${name}`, json()).get()).value, +count! / calls.length);
assert.equal((await consul.kv.get(`locks/${name}`)).value?.Session, lock.session);
assert.deepEqual([lock.lost.aborted, registration.error, errors], [false, null, []]);
await lock.release();
await consul.close();
