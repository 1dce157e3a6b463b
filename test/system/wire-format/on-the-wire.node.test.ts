// The byte-level rules, on real agents. Node, Bun and Deno must send the same bytes.
import assert from "node:assert/strict";
import { after, before, describe, test } from "node:test";
import { HUNG_MS } from "../../support/eventually.ts";
import { type AgentProcess, RUNTIMES, startAgent } from "../../support/process.ts";
import { exchange, type RawAnswer, RawConnection, requestBytes } from "../../support/raw-http.ts";

const FLAGS = ["3304740253564472344", "18446744073709551615"];

for (const runtime of RUNTIMES) {
  describe(`on the wire: ${runtime}`, { timeout: HUNG_MS }, () => {
    let agent: AgentProcess;
    before(async () => {
      agent = await startAgent({ runtime, config: { http_config: { response_headers: { "X-Team": "Équipe 日本" } } } });
    });
    after(() => agent?.terminate());

    const send = async (method: string, target: string, body?: string): Promise<RawAnswer> => {
      const answer = await exchange(agent.ports.http, requestBytes(method, target, body));
      assert.ok(answer !== null, `${method} ${target} is answered`);
      return answer;
    };
    const index = (answer: RawAnswer): number => {
      assert.match(answer.header("X-Consul-Index") ?? "none", /^[1-9]\d*$/);
      return Number(answer.header("X-Consul-Index"));
    };

    test("a configured header is sent as UTF-8 with every kind of reply", async () => {
      for (const target of ["/v1/status/leader", "/v1/kv/none", "/v1/watch/kv/none", "/nothing"])
        for (const headers of [[], ["X-Sent: 1", "X-Sent: 2"]]) {
          const connection = new RawConnection(agent.ports.http);
          connection.write(requestBytes("GET", target, "", headers));
          const lines = Buffer.from((await connection.headerLines()).join("\n"), "latin1").toString();
          connection.close();
          assert.match(lines, /^X-Team: Équipe 日本$/im, `${target} ${headers.join()}`);
        }
    });

    test("a body is sent as UTF-8, also to a request that the fast path does not take", async () => {
      await send("PUT", "/v1/kv/w1%E6%97%A5", "x");
      const connection = new RawConnection(agent.ports.http);
      connection.write(requestBytes("GET", "/v1/kv/w1%E6%97%A5", "", ["X-Sent: 1", "X-Sent: 2"]));
      assert.equal(JSON.parse(String((await connection.next())?.body))[0].Key, "w1日");
      connection.close();
    });

    test("flags above 2^53 and 2^63 round-trip exactly", async () => {
      for (const flags of FLAGS) {
        assert.equal((await send("PUT", `/v1/kv/w1?flags=${flags}`, "x")).body.toString().trim(), "true");
        assert.match((await send("GET", "/v1/kv/w1")).body.toString(), new RegExp(`"Flags": ?${flags},`));
        const txn = await send("PUT", "/v1/txn", `[{"KV":{"Verb":"set","Key":"w1t","Value":"eA==","Flags":${flags}}}]`);
        assert.match(txn.body.toString(), new RegExp(`"Flags": ?${flags},`));
      }
    });

    test("a 404 from a read has all the usual read headers, and no body", async () => {
      const answer = await send("GET", "/v1/kv/absent");
      assert.equal(answer.status, 404);
      assert.equal(answer.body.length, 0);
      index(answer);
      assert.equal(answer.header("X-Consul-KnownLeader"), "true");
      assert.match(answer.header("X-Consul-LastContact") ?? "none", /^\d+$/);
      assert.equal(answer.header("X-Consul-Query-Backend"), "blocking-query");
      assert.equal(answer.header("X-Consul-Default-ACL-Policy"), "allow");
    });

    test("a blocking query times out with the same index, and not before its wait time", async () => {
      const before = index(await send("GET", "/v1/kv/absent"));
      const from = performance.now();
      const answer = await send("GET", `/v1/kv/absent?index=${before}&wait=800ms`);
      const heldMs = performance.now() - from;
      assert.equal(index(answer), before);
      assert.ok(heldMs >= 799, `${heldMs} ms`);
    });

    test("an error body is the complete message as plain text, with no wrapper", async () => {
      const ttl = await send("PUT", "/v1/session/create", '{"TTL":"1s"}');
      assert.equal(ttl.status, 500);
      assert.match(ttl.body.toString(), /^Invalid Session TTL '1000000000', must be between /);
      assert.match(ttl.header("Content-Type") ?? "none", /^text\/plain/);
      const large = await send("PUT", "/v1/kv/large", "x".repeat(512 * 1024 + 1));
      assert.equal(large.status, 413);
      assert.match(large.body.toString(), /too large/);
    });

    test("lower-case body keys and fractional durations are accepted", async () => {
      const created = await send("PUT", "/v1/session/create", '{"name":"w7","lockdelay":"0.001s","ttl":"10.5s"}');
      const { ID } = JSON.parse(created.body.toString()) as { ID: string };
      const [session] = JSON.parse((await send("GET", `/v1/session/info/${ID}`)).body.toString()) as [
        Record<string, unknown>,
      ];
      assert.deepEqual([session.Name, session.LockDelay, session.TTL], ["w7", 1e6, "10.5s"]);
    });

    test("an ID with a slash works in a URL, escaped or not", async () => {
      for (const id of ["scope/name", "scope%2Fname", "scope%2fname"]) {
        assert.equal((await send("PUT", "/v1/agent/service/register", '{"Name":"w8","ID":"scope/name"}')).status, 200);
        assert.equal((await send("GET", `/v1/agent/service/${id}`)).status, 200, id);
        assert.equal((await send("PUT", `/v1/agent/service/deregister/${id}`)).status, 200, id);
        assert.equal((await send("GET", `/v1/agent/service/${id}`)).status, 404, id);
      }
    });

    test("the agent describes itself, and returns the leader as a JSON string", async () => {
      const { Config, Member } = JSON.parse((await send("GET", "/v1/agent/self")).body.toString()) as {
        Config: Record<string, unknown>;
        Member: Record<string, unknown>;
      };
      assert.deepEqual(
        [Config.Datacenter, Config.Server, typeof Config.Version, typeof Config.Revision, Member.Addr],
        ["dc1", true, "string", "string", "127.0.0.1"],
      );
      assert.equal((await send("GET", "/v1/status/leader")).body.toString(), `"127.0.0.1:${agent.ports.server}"`);
    });

    test("acquire answers with a bare true or false", async () => {
      const session = async (): Promise<string> =>
        (JSON.parse((await send("PUT", "/v1/session/create", "{}")).body.toString()) as { ID: string }).ID;
      const one = await session();
      const two = await session();
      assert.match((await send("PUT", `/v1/kv/w12?acquire=${one}`, "x")).body.toString(), /^true\n?$/);
      assert.match((await send("PUT", `/v1/kv/w12?acquire=${two}`, "x")).body.toString(), /^false\n?$/);
    });

    test("headers report the consistency mode and the cache status", async () => {
      const consistent = await send("GET", "/v1/health/service/consul?consistent");
      assert.equal(consistent.header("X-Consul-Effective-Consistency"), "consistent");
      await send("GET", "/v1/health/service/consul?cached");
      const cached = await send("GET", "/v1/health/service/consul?cached");
      assert.equal(cached.header("X-Cache"), "HIT");
      assert.match(cached.header("Age") ?? "none", /^\d+$/);
    });
  });
}
