// The routes of the web page's view Access.
import assert from "node:assert/strict";
import { test } from "node:test";
import { Random } from "../../../src/util/random.ts";
import { rulesOf } from "../../acl/filled-datacenter.ts";
import { aclOn, as, manage, newToken, ROOT, withServer } from "../../agent/acl/fixture.ts";

const PREVIEW = "internal/ui/acl-preview";
const MANAGEMENT = { Policies: [{ Name: "global-management" }] };
const preview = async (agent, draft) => (await manage(agent, "POST", PREVIEW, draft)).json();
const put = async (agent, kind, body) => (await manage(agent, "PUT", `acl/${kind}`, body)).json();
const short = ({ Changes }) =>
  Changes.map((each) => `${each.Resource} ${each.Name}${each.IsPrefix ? "*" : ""} ${each.Before}>${each.After}`);

test("the preview of a policy finds its tokens through roles, and counts their other rules", () =>
  withServer(async (agent) => {
    const { ID } = await put(agent, "policy", { Name: "team", Rules: rulesOf("key_prefix:a/:write") });
    await put(agent, "policy", { Name: "other", Rules: rulesOf("key_prefix:a/:write key_prefix:b/:deny") });
    const role = await put(agent, "role", { Name: "r", Policies: [{ ID }] });
    await put(agent, "token", { Description: "direct", Policies: [{ ID }] });
    await put(agent, "token", { Description: "through", Roles: [{ Name: "r" }] });
    await put(agent, "token", { Description: "covered", Policies: [{ ID }, { Name: "other" }] });
    await put(agent, "token", { Description: "expired", Policies: [{ ID }], ExpirationTTL: "1m" });
    await agent.advance(60_000);
    const index = agent.agent.server.state.lastIndex;

    const Rules = rulesOf("key_prefix:a/:read key_prefix:b/:read");
    const edit = await preview(agent, { Kind: "policy", ID, Rules });
    assert.deepEqual([edit.Users, edit.Unchanged, edit.Groups.length, edit.Alone], [3, 1, 1, null]);
    assert.deepEqual(edit.Groups[0].Tokens.map((each) => each.Description).sort(), ["direct", "through"]);
    assert.deepEqual(short(edit.Groups[0]), ["key a/* write>read", "key b/* none>read"]);
    for (const draft of [
      { Kind: "policy", ID, Delete: true },
      { Kind: "policy", ID, Rules, Datacenters: ["dc2"] },
      { Kind: "role", ID: role.ID, Delete: true },
      { Kind: "role", ID: role.ID },
    ])
      assert.deepEqual((await preview(agent, draft)).Groups.map(short), [["key a/* write>none"]]);
    const fresh = await preview(agent, { Kind: "policy", Rules: rulesOf("key_prefix::read key:s:deny key:t:read") });
    assert.deepEqual(short(fresh.Alone), ["key * none>read"]);
    assert.deepEqual(fresh.Alone.Changes[0].Except, [{ Name: "s", IsPrefix: false }]);
    assert.equal(agent.agent.server.state.lastIndex, index);
  }));

for (const defaultPolicy of ["deny", "allow"])
  test(`a preview agrees with the decisions after the write, if the default is ${defaultPolicy}`, () =>
    withServer(
      async (agent) => {
        const random = new Random(7);
        const pick = (choices) => choices[random.below(choices.length)];
        const names = ["", "a", "ab", "abc", "b"];
        const rule = () =>
          `${pick(["key", "service"])}${pick(["", "_prefix"])}:${pick(names)}:${pick(["read", "write", "deny"])}`;
        const rules = () => rulesOf(Array.from({ length: random.below(6) }, rule).join(" "));
        const asked = ["key", "service", "intention"].flatMap((Resource) =>
          [...names, "ax", "abx", "abcx", "x"].map((Segment) => ({ Resource, Segment })),
        );
        const { ID } = await put(agent, "policy", { Name: "edited" });
        const other = await put(agent, "policy", { Name: "other" });
        const { SecretID } = await put(agent, "token", { Policies: [{ ID }, { ID: other.ID }] });
        const levels = async () => {
          const body = asked.flatMap((each) => ["read", "write"].map((Access) => ({ ...each, Access })));
          const said = (await agent.fetch("POST", "/v1/internal/acl/authorize", body, as(SecretID))).json();
          return asked.map((_, at) => (said[2 * at + 1].Allow ? "write" : said[2 * at].Allow ? "read" : "none"));
        };
        const covers = ({ Name, IsPrefix }, name) => (IsPrefix ? name.startsWith(Name) : name === Name);
        let compared = 0;
        for (let round = 0; round < 40; round++) {
          await put(agent, `policy/${other.ID}`, { Name: "other", Rules: rules() });
          const Rules = rules();
          const changes = (await preview(agent, { Kind: "policy", ID, Rules })).Groups[0]?.Changes ?? [];
          const before = await levels();
          await put(agent, `policy/${ID}`, { Name: "edited", Rules });
          const after = await levels();
          if (changes.some((each) => each.ExceptCount > each.Except.length)) continue;
          for (const [at, { Resource, Segment }] of asked.entries()) {
            const told = changes
              .filter((each) => each.Resource === Resource && covers(each, Segment))
              .filter((each) => !each.Except.some((exception) => covers(exception, Segment)))
              .map((each) => [each.Before, each.After]);
            assert.deepEqual(told, before[at] === after[at] ? [] : [[before[at], after[at]]], `${Segment}: ${Rules}`);
            compared += told.length;
          }
        }
        assert.ok(compared > 100, `${compared}`);
      },
      { config: { acl: aclOn({ defaultPolicy }) } },
    ));

test("the preview names the line of an error in the rules, and the words that have no effect", () =>
  withServer(async (agent) => {
    const good = 'key "a" {\n  policy = "read"\n}\n';
    for (const [Rules, line, message] of [
      [`${good}key "b" {\n  policy = read\n}`, 5, /read/],
      [`${good}key "b" {\n  policy = "reed"\n}\n${good}`, 5, /set policy to/],
      [`${good}/*\n\n*/\nnode "b"\n{\n}\n${good}`, 8, /Invalid node policy/],
      [`${good}${good}acl = "all"\n${good}`, 7, /Invalid acl policy/],
      [`${good}key = "read"\n`, 4, /write key rules as/],
      ['acl = "read"\nacl = "write"', 2, /already set/],
      ['{\n"key": {\n"a": {"policy": "read"},\n"b": {"policy": "no"}\n}\n}', 4, /set policy to/],
    ]) {
      const { Problem } = await preview(agent, { Kind: "policy", Rules });
      assert.equal(Problem.Line, line, Rules);
      assert.match(Problem.Message, message);
      assert.equal((await agent.fetch("PUT", "/v1/acl/policy", { Name: "p", Rules }, as(ROOT))).status, 500);
    }
    const typo = await preview(agent, { Kind: "policy", Rules: rulesOf("servce:a:read KEY:a:read intention:a:read") });
    assert.deepEqual([typo.Problem, typo.Ignored], [null, ["servce", "intention"]]);
    const identity = await preview(agent, { Kind: "token", ServiceIdentities: [{ ServiceName: "Web" }] });
    assert.match(identity.Problem.Message, /invalid name/);
    for (const body of [{}, { Kind: "token", Rule: "" }, { Kind: "policy", Rules: 5 }])
      assert.equal((await agent.fetch("POST", `/v1/${PREVIEW}`, body, as(ROOT))).status, 400);
  }));

test("the preview warns of the loss of one's own access, and of the last management token", () =>
  withServer(async (agent) => {
    const { AccessorID: ID } = (await manage(agent, "GET", "acl/token/self")).json();
    const warnings = async (draft) => {
      const { LocksYouOut, RemovesLastManager } = await preview(agent, draft);
      return [LocksYouOut, RemovesLastManager];
    };
    assert.deepEqual(await warnings({ Kind: "token", ID, ...MANAGEMENT }), [false, false]);
    assert.deepEqual(await warnings({ Kind: "token", ID }), [true, true]);
    await put(agent, "policy", { Name: "no", Rules: 'acl = "deny"' });
    const denied = { Kind: "token", ID, Policies: [...MANAGEMENT.Policies, { Name: "no" }] };
    assert.deepEqual(await warnings(denied), [true, true]);
    await put(agent, "token", { ...MANAGEMENT, ExpirationTTL: "1h" });
    await put(agent, "token", { ...MANAGEMENT, Local: true });
    assert.deepEqual(await warnings({ Kind: "token", ID }), [true, true]);
    const second = await newToken(agent, 'acl = "write"');
    assert.deepEqual(await warnings({ Kind: "token", ID }), [true, false]);
    assert.deepEqual(await warnings({ Kind: "token", ID: second.accessor, Delete: true }), [false, false]);
  }));

test("with many tokens, the list and the preview are cut short, but not the warnings", () =>
  withServer(async (agent) => {
    const large = rulesOf(Array.from({ length: 500 }, (_, at) => `key:k${at}:read`).join(" "));
    const { ID } = await put(agent, "policy", { Name: "shared", Rules: `${large}acl = "write"` });
    for (let at = 0; at < 520; at++) {
      const ServiceIdentities = [{ ServiceName: `s${at}` }];
      await put(agent, "token", { Description: `t${at}`, Policies: [{ ID }], ServiceIdentities });
    }
    const { AccessorID } = (await manage(agent, "GET", "acl/token/self")).json();
    await put(agent, `token/${AccessorID}`, { Policies: [{ ID }] });
    const found = await preview(agent, { Kind: "policy", ID, Delete: true });
    const [{ HasYours, Changes, ChangeCount, TokenCount }] = found.Groups;
    assert.deepEqual([found.Users, found.LocksYouOut, found.RemovesLastManager], [521, true, true]);
    assert.deepEqual([HasYours, Changes.length, ChangeCount], [true, 50, 501]);
    assert.ok(TokenCount > 100 && TokenCount < 521, `${TokenCount}`);

    const all = await manage(agent, "GET", "internal/ui/acl-tokens");
    assert.deepEqual([all.json().Tokens.length, all.json().Matching, all.json().Total], [500, 522, 522]);
    assert.doesNotMatch(all.text, new RegExp(`Secret|${ROOT}`));
    await put(agent, `policy/${ID}`, { Name: "renamed", Rules: 'acl = "write"' });
    const some = (await manage(agent, "GET", "internal/ui/acl-tokens?words=RENAMED+s519")).json();
    assert.deepEqual([some.Tokens.map((each) => each.Description), some.Total], [["t519"], 522]);
  }));

test("the routes of the view Access need ACLs and acl:read, and obey a block of the token list", async () => {
  const statuses = async (agent, token) => [
    (await agent.fetch("GET", "/v1/internal/ui/acl-tokens", undefined, as(token))).status,
    (await agent.fetch("POST", `/v1/${PREVIEW}`, { Kind: "token" }, as(token))).status,
  ];
  await withServer(async (agent) => {
    assert.deepEqual(await statuses(agent, (await newToken(agent, 'acl = "read"')).secret), [200, 200]);
    assert.deepEqual(await statuses(agent, (await newToken(agent, 'operator = "write"')).secret), [403, 403]);
  });
  await withServer(async (agent) => assert.deepEqual(await statuses(agent, ROOT), [401, 401]), {
    config: { acl: aclOn({ enabled: false }) },
  });
  await withServer(async (agent) => assert.deepEqual(await statuses(agent, ROOT), [403, 403]), {
    settings: { http_config: { block_endpoints: ["/v1/acl"] } },
  });
});
