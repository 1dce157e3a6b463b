// Tokens that outlive their use, or go where they should not.
import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import {
  COUNT_EVERY_MS,
  countAbsences,
  GRACE_DAYS,
} from "../../../../src/features/init/tokens/end-removed-nodes-tokens.ts";
import { machineTokensOf, newToken } from "../../../../src/features/init/tokens/machine-tokens.ts";
import { utf8 } from "../../../../src/util/bytes.ts";
import { datacenter, MANAGES } from "../secured.ts";

const DAY_MS = 24 * 3_600_000;

async function withCalendar(t: TestContext) {
  let wallMs = Date.UTC(2030, 0, 2);
  const dc = await datacenter(t, "init", { platform: { wall: () => wallMs } });
  const { server, platform } = dc.agent.running.agent;
  const register = (Node: string) => dc.ok("PUT catalog/register", { Node, Address: "10.0.0.9" });
  return {
    ...dc,
    register,
    async join(node: string): Promise<string[]> {
      wallMs += 1;
      const holder = { node, datacenter: "dc1", origin: `invitation ${crypto.randomUUID()}` };
      const tokens = (["agent", "dns"] as const).map((kind) => newToken(kind, holder, platform));
      for (const token of tokens) await server.write({ type: "acl.token-set", token, isNew: true });
      await register(node);
      return tokens.map(({ SecretID }) => SecretID);
    },
    /** The leader runs for an hour at each of `times` moments. */
    async pass(times: number, stepMs = DAY_MS): Promise<void> {
      for (let count = 0; count < times; count++) {
        wallMs += stepMs;
        await dc.agent.advance(COUNT_EVERY_MS);
      }
    },
  };
}

test("the tokens of a removed or replaced node end after the grace, and those of a sleeper do not", async (t) => {
  const dc = await withCalendar(t);
  const gone = await dc.join("gone");
  const laptop = await dc.join("laptop");
  const replaced = await dc.join("web");
  const successor = await dc.join("web");
  for (const Node of ["gone", "laptop"]) await dc.ok("PUT catalog/deregister", { Node });
  await dc.pass(1, 400 * DAY_MS);
  await dc.pass(2, 1000);
  const described = async (node: string): Promise<string> =>
    machineTokensOf(dc.agent.agent.server.state, node, "dc1")[0]!.Description;
  assert.match(await described("gone"), /; node gone: day 1 of 90 on 2031-02-06$/);
  // Running an hour on each of these days would take too long.
  const { server } = dc.agent.agent;
  for (const { AccessorID } of machineTokensOf(server.state, "gone", "dc1"))
    await dc.ok(`PUT acl/token/${AccessorID}`, { Local: true, Description: "an edit changes nothing" });
  for (let day = 2; day < GRACE_DAYS; day++)
    for (const command of countAbsences(server.state, "dc1", `day-${day}`)) await server.write(command);
  await dc.pass(1);
  assert.deepEqual(await dc.valid(...gone, ...replaced), [true, true, true, true]);

  await dc.register("laptop");
  await dc.agent.advance(1000);
  assert.doesNotMatch(await described("laptop"), /gone/);
  await dc.ok("PUT catalog/deregister", { Node: "laptop" });
  await dc.pass(1);
  assert.deepEqual(await dc.valid(...gone, ...replaced), [false, false, false, false]);
  assert.deepEqual(await dc.valid(...laptop, ...successor, dc.agentToken), [true, true, true, true, true]);
});

test("doctor names a registration whose token is gone or too weak, and its remedy works", async (t) => {
  const dc = await datacenter(t, "init");
  const found = async (): Promise<string> => {
    await dc.agent.settle();
    const { Findings } = JSON.parse((await dc.cli("doctor -format=json")).out);
    return Findings.find(({ Check }) => Check === "registrations")?.Problem ?? "none";
  };
  const register = async (grants: object) => {
    const token = await dc.ok("PUT acl/token", grants);
    const reply = await dc.ask("PUT agent/service/register", token.SecretID, { Name: "web", Check: { TTL: "1m" } });
    assert.equal(reply.status, 200);
    assert.equal(await found(), "none");
    return `acl/token/${token.AccessorID}`;
  };
  const own = { ServiceIdentities: [{ ServiceName: "web" }] };
  await dc.ok(`DELETE ${await register(MANAGES)}`);
  assert.match(await found(), /for service web.*check service:web, so discovery.*its token no longer resolves/);

  const weakened = await register(own);
  await dc.ok(`PUT ${weakened}`, {});
  await dc.agent.advance(61_000);
  assert.match(await found(), /check service:web, so discovery.*Permission denied/);

  await dc.ok(`DELETE ${await register(own)}`);
  await dc.ask("PUT agent/check/pass/service:web", (await dc.ok("PUT acl/token", own)).SecretID);
  assert.equal(await found(), "none");
});

test("connect envoy and xds bootstrap take no management token from the environment", async (t) => {
  const dc = await datacenter(t, "init");
  await dc.ok("PUT agent/service/register", { Name: "web", Connect: { SidecarService: {} } });
  const own = (await dc.ok("PUT acl/token", { ServiceIdentities: [{ ServiceName: "web" }] })).SecretID;
  await dc.ok("PUT acl/policy", { Name: "admin", Rules: 'acl = "write"\nservice_prefix "" { policy = "write" }' });
  const admin = (await dc.ok("PUT acl/token", { Policies: [{ Name: "admin" }] })).SecretID;
  for (const line of [
    "connect envoy -bootstrap -sidecar-for web -grpc-addr 127.0.0.1:1",
    "xds bootstrap -envoy -poll",
  ]) {
    const warned = async (token: string, inFile = "", flags = ""): Promise<boolean[]> => {
      const env = { CONSUL_HTTP_TOKEN: token, CONSUL_HTTP_TOKEN_FILE: inFile && "file" };
      const { code, err } = await dc.cli(line + flags, utf8(inFile), env);
      assert.equal(code, 0, err);
      assert.ok(![own, admin, dc.owner].some((secret) => err.includes(secret)));
      return [/a management token/.test(err), /different tokens/.test(err)];
    };
    assert.deepEqual(await warned(own), [false, false]);
    assert.deepEqual(await warned(own, own), [false, false]);
    for (const env of [{ CONSUL_HTTP_TOKEN: admin }, { CONSUL_HTTP_TOKEN: own, CONSUL_HTTP_TOKEN_FILE: "file" }]) {
      const { code, out, err } = await dc.cli(line, utf8(dc.owner), env);
      assert.deepEqual([code, out], [1, ""]);
      assert.match(err, new RegExp(`${Object.keys(env).at(-1)} holds a management token.*-token-file`));
    }
    assert.deepEqual(await warned("", dc.owner, " -token-file=file"), [true, false]);
    assert.deepEqual(await warned(dc.owner, own), [false, true]);
    assert.deepEqual(await warned(dc.owner, own, " -token-file=file"), [false, false]);
    assert.deepEqual(await warned("", own, ` -token-file=file -token=${admin}`), [false, true]);
  }
});
