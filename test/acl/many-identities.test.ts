// A token with thousands of identities has the rights that their rules give, and costs few steps at a time.
import assert from "node:assert/strict";
import { test } from "node:test";
import { explain } from "../../src/acl/explain.ts";
import { RESOURCES } from "../../src/acl/policy.ts";
import { type Need, toWrite } from "../../src/acl/rights.ts";
import { RuleCache } from "../../src/acl/rule-cache.ts";
import type { RuleSettings } from "../../src/acl/rule-set.ts";
import { ruleSources, type TokenRecords } from "../../src/acl/rule-sources.ts";
import { POLICY_TEMPLATES } from "../../src/acl/templates.ts";
import { effectOf } from "../../src/features/page/access/effect.ts";
import { turnsOf } from "../../src/host/long-work-turns.ts";
import { finish } from "../../src/util/interruptible-work.ts";
import { as, manage, withServer } from "../agent/acl/fixture.ts";
import { during } from "../features/mesh/routed.ts";
import { random } from "../state/fixtures.ts";

const DENY: RuleSettings = { defaultPolicy: "deny", enableKeyListPolicy: false };
const NAMES = ["a", "ab", "b", "a-sidecar-proxy", "A.b", "", "*"];
const times = <T>(length: number, make: (at: number) => T): T[] => Array.from({ length }, (_, at) => make(at));
const services = (count: number, prefix: string) => times(count, (at) => ({ ServiceName: prefix + at }));
const alone = (token: TokenRecords["token"]): TokenRecords => ({ token, roles: [], policies: [] });

test("many identities decide as their parsed rules do, beside any policies and in any datacenter", () => {
  const needs: Need[] = RESOURCES.flatMap((resource) =>
    NAMES.flatMap((name) =>
      (["read", "write"] as const).flatMap((access) =>
        [{}, { scope: "any" as const }, { scope: "prefix" as const }].map((how) => ({
          resource,
          name,
          access,
          ...how,
        })),
      ),
    ),
  );
  const elsewhere = times(300, () => ({ NodeName: "far", Datacenter: "dc3" }));
  const cache = new RuleCache();
  for (let seed = 1; seed <= 400; seed++) {
    const next = random(seed);
    const pick = <T>(items: readonly T[]): T => items[next(items.length)]!;
    const places = () => pick([[], [], ["dc1"], ["dc2"]]);
    const grants = () => ({
      ServiceIdentities: times(next(3), () => ({ ServiceName: pick(NAMES), Datacenters: places() })),
      NodeIdentities: [
        ...elsewhere,
        ...times(next(3), () => ({ NodeName: pick(NAMES), Datacenter: pick(["dc1", "dc2"]) })),
      ],
      TemplatedPolicies: times(next(3), () => ({
        TemplateName: pick([...POLICY_TEMPLATES.keys(), "builtin/service", "unknown"]),
        TemplateVariables: { name: pick(NAMES) },
        Datacenters: places(),
      })),
    });
    const level = () => pick(["read", "write", "deny", "Write"]);
    const Rules = times(next(6), () => {
      const kind = pick(["service", "service", "service_prefix", "node", "node_prefix"]);
      return `${kind} "${pick(NAMES)}" { policy = "${level()}" ${next(2) ? `intentions = "${level()}"` : ""} }`;
    }).join("\n");
    const policy = { ID: "p", Name: "p", Rules };
    const role = { ID: "r", Name: "r", ...grants() };
    const records = { token: { ...grants(), Policies: [policy], Roles: [role] }, roles: [role], policies: [policy] };
    const settings = { ...DENY, defaultPolicy: pick(["allow", "deny"] as const) };
    const texts = ruleSources(records, "dc1").map(({ rules }) => rules);
    const parsed = cache.compile(texts, settings);
    const rules = cache.forToken(records, "dc1", settings);
    const explained = finish(explain(needs, records, "dc1", settings, cache));
    assert.ok(rules.coversIdentities);
    const wrong = needs.filter((need, at) =>
      [rules.meets(need), explained[at]!.isAllowed].includes(!parsed.meets(need)),
    );
    assert.deepEqual(wrong, [], `seed ${seed}`);
  }
});

test("8,000 identities push no policy out of the cache, and the fingerprint covers each of them", () => {
  const cache = new RuleCache(64);
  const policy = cache.parsed('acl = "read"');
  const ServiceIdentities = services(8000, "s");
  const rules = cache.forToken(alone({ ServiceIdentities }), "dc1", DENY);
  assert.ok(rules.meets(toWrite("service", "s7999-sidecar-proxy")));
  assert.equal(cache.parsed('acl = "read"'), policy);
  const withOneMore = (...more: { ServiceName: string; Datacenters?: string[] }[]) =>
    new RuleCache().forToken(alone({ ServiceIdentities: [...ServiceIdentities, ...more] }), "dc1", DENY).fingerprint;
  assert.equal(withOneMore(), rules.fingerprint);
  const others = ["dc2", "dc3"].map((each) => withOneMore({ ServiceName: "x", Datacenters: [each] }));
  assert.equal(new Set([rules.fingerprint, ...others]).size, 3);
});

test("the preview of a change to 4,000 identities finds the difference in small steps", () => {
  const grants = (count: number) => ({ ServiceIdentities: services(count, "s") });
  const none = { policies: new Map(), roles: new Map() };
  const standIn = { before: grants(4000), after: grants(3999) };
  const proposal = { before: none, after: none, concerns: () => false, grantsAfter: () => null, standIn };
  const work = effectOf(proposal, [], "", { ...DENY, datacenter: "dc1" });
  let step = work.next();
  let steps = 0;
  for (; step.done !== true; step = work.next()) steps += 1;
  assert.ok(steps > 8000, `${steps} steps`);
  assert.deepEqual(
    step.value.Alone!.Changes.map(({ Name, After }) => `${Name} ${After}`),
    ["s3999 read", "s3999-sidecar-proxy read"],
  );
});

test("a server collects the identities of large roles in turns, and expands their token in turns", (t) =>
  withServer(async (agent) => {
    const put = async (path: string, body: object) => (await during(agent, manage(agent, "PUT", path, body))).json();
    const Roles = times(9, (at) => ({ Name: `r${at}` }));
    for (const { Name } of Roles) await put("acl/role", { Name, ServiceIdentities: services(1000, `${Name}-`) });
    const { SecretID } = await put("acl/token", { Roles });
    const turns = turnsOf(agent.agent.timers);
    const run = t.mock.method(turns, "run");
    const runIn = t.mock.method(turns, "runIn");
    const named = () =>
      [...run.mock.calls, ...runIn.mock.calls].map((call) => (call.arguments.at(-1) as { name: string }).name);
    const register = (Name: string) =>
      during(agent, agent.fetch("PUT", "/v1/agent/service/register", { Name }, as(SecretID)));
    assert.deepEqual([(await register("r8-999")).status, (await register("r9-0")).status], [200, 403]);
    assert.equal(named().filter((name) => name === "acl.resolve").length, 1);

    const { AccessorID } = await put("acl/token", { Roles: Roles.slice(0, 1) });
    const reader = await put("acl/policy", { Name: "reads", Rules: 'acl = "read"' });
    const { SecretID: secret } = await put("acl/token", { Policies: [{ ID: reader.ID }] });
    const path = `/v1/acl/token/${AccessorID}?expanded`;
    const expanded = (await during(agent, agent.fetch("GET", path, undefined, as(secret)))).json();
    assert.deepEqual([expanded.ExpandedPolicies.length, expanded.SecretID], [1000, "<hidden>"]);
    assert.ok(named().includes("acl.token-get"), named().join());
    assert.deepEqual(
      (await during(agent, agent.fetch("GET", `${path}&pretty`, undefined, as(secret)))).json(),
      expanded,
    );
  }));
