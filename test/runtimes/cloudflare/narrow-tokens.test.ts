// An object skips the rows that a token may not read. An agent in memory filters them out, and both must agree.
import assert from "node:assert/strict";
import { test } from "node:test";
import { Random } from "../../../src/util/random.ts";
import { startTestAgent, type TestBody } from "../../support/agent.ts";
import { Sleeper } from "./sleeper.ts";

const idOf = (at: number): string => `00000000-0000-4000-8000-${String(at).padStart(12, "0")}`;
const ROOT = idOf(99);
const settings = { acl: { enabled: true, default_policy: "deny", tokens: { initial_management: ROOT, agent: ROOT } } };

for (const seed of [1, 2, 3, 4])
  test(`a token with random rules sees the same keys on storage as in memory (seed ${seed})`, async () => {
    const random = new Random(seed);
    const pick = <T>(...all: T[]): T => all[random.below(all.length)]!;
    const name = (parts: number): string => Array.from({ length: parts }, () => pick("a", "b/", "é", "a/")).join("");
    const object = Object.assign(new Sleeper(), { settings });
    const agents = [await startTestAgent({ settings }), object];
    async function agree(token: string, method: string, path: string, body?: TestBody): Promise<number> {
      const replies = await Promise.all(
        agents.map((each) => each.fetch(method, encodeURI(path), body, { "x-consul-token": token })),
      );
      const [inMemory, stored] = replies.map(({ status, text }) => [status, text.replace(/\s|"\w+Index": ?\d+/g, "")]);
      if (token === ROOT) assert.deepEqual([inMemory![0], stored![0]], [200, 200], replies[0]!.text);
      else assert.deepEqual(stored, inMemory, path);
      return replies[0]!.text.length;
    }
    const TOKENS = 6;
    for (let at = 0; at < TOKENS; at++) {
      const rule = () =>
        `${pick("key", "key_prefix", "key_prefix")} "${name(random.below(4))}" { policy = "${pick("read", "write", "deny")}" }`;
      await agree(ROOT, "PUT", "/v1/acl/policy", {
        Name: `p${at}`,
        Rules: Array.from({ length: 2 * at }, rule).join("\n"),
      });
      const ids = { AccessorID: idOf(10 + at), SecretID: idOf(20 + at) };
      await agree(ROOT, "PUT", "/v1/acl/token", { ...ids, Policies: [{ Name: `p${at}` }] });
    }
    let shown = 0;
    for (let step = 0; step < 120; step++) {
      await agree(ROOT, pick("PUT", "PUT", "DELETE"), `/v1/kv/${name(1 + random.below(4))}`, `${step}`);
      if (step % 40 === 39) await object.sleep();
      const Key = name(random.below(3));
      const query = pick("recurse", "keys", "keys&separator=/");
      // Two tokens ask the same, so a cache that mixed them up would show.
      for (const token of [idOf(20 + random.below(TOKENS)), idOf(20 + random.below(TOKENS))]) {
        if ((await agree(token, "GET", `/v1/kv/${Key}?${query}`)) > 4) shown++;
        await agree(token, "PUT", "/v1/txn", [
          { Node: { Verb: "get", Node: { Node: "n" } } },
          { KV: { Verb: "get-tree", Key } },
        ]);
        await agree(token, "GET", "/v1/internal/ui/key-counts");
      }
    }
    assert.ok(shown > 20, `${shown} lists had keys`);
  });
