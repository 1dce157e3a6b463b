// The page's model of intentions and of availability.
import assert from "node:assert/strict";
import { test } from "node:test";
import { catalogOf, nextFailure, percent, timeSpent, timesText } from "../../page/model/availability.ts";
import { connectionsOf, deciding, pairText, permissionText, type IntentionRule } from "../../page/model/intentions.ts";
import { startTestAgent } from "../support/agent.ts";

const rule = (SourceName: string, DestinationName: string, Action = "allow", SourcePeer?: string): IntentionRule => ({
  SourceName,
  DestinationName,
  Action,
  SourcePeer,
});

test("page: the lists of a service agree with the server's check, for every mix of wildcards", async () => {
  const agent = await startTestAgent();
  const get = async (path: string) => (await agent.fetch("GET", `/v1/connect/intentions/${path}`)).json();
  const pairs = ["web", "*"].flatMap((source) => ["api", "*"].map((to) => `source=${source}&destination=${to}`));
  for (let mix = 0; mix < 3 ** pairs.length; mix++) {
    for (const [at, pair] of pairs.entries()) {
      const Action = [undefined, "allow", "deny"][Math.floor(mix / 3 ** at) % 3];
      await agent.fetch(Action ? "PUT" : "DELETE", `/v1/connect/intentions/exact?${pair}`, Action && { Action });
    }
    for (const [side, service, other] of [
      ["destination", "api", "source"],
      ["source", "web", "destination"],
    ] as const) {
      const rows = connectionsOf((await get(`match?by=${side}&name=${service}`))[service], service, side);
      for (const name of ["web", "api", "other"]) {
        const shown = rows.find((row) => row[other] === name) ?? rows.at(-1)!;
        const { Allowed } = await get(`check?${side}=${service}&${other}=${name}`);
        assert.equal(shown.rule?.Action !== "deny", Allowed, `${mix} ${side} ${name}`);
      }
    }
  }
  await agent.stop();
});

test("page: a peer's intention decides nothing for a local service, and only a destination ignores case", () => {
  const rules = [rule("web", "API", "deny", "east"), rule("Web", "API", "deny"), rule("web", "*")];
  assert.equal(deciding(rules, "web", "api"), rules[2]);
  assert.deepEqual(connectionsOf(rules, "api", "destination").map(pairText), [
    "from web of the peer east to api",
    "from Web to api",
    "from web to api",
    "from any service to api",
  ]);
});

test("page: an HTTP permission is put in words, with all of its conditions", () => {
  const Header = [
    { Name: "x-debug", Present: true, Invert: true },
    { Name: "x-team", Prefix: "ops", IgnoreCase: true },
  ];
  assert.equal(
    permissionText({ Action: "allow", HTTP: { PathPrefix: "/v1", Methods: ["GET", "PUT"], Header } }),
    "Allow GET, PUT requests to paths that start with /v1. The header x-debug must not be present. The header x-team must start with “ops” in any case.",
  );
  assert.equal(
    permissionText({ Action: "deny", JWT: { Providers: [{ Name: "okta", VerifyClaims: [{}] }] } }),
    "Deny requests to any path. They need a JWT from okta with certain claims.",
  );
});

test("page: availability is rounded down, and times keep two units", () => {
  assert.deepEqual([1, 1 - 1e-12, 0.99995, 0.58, 8 / 9, 0].map(percent), [
    "100%",
    "99.99%",
    "99.99%",
    "58%",
    "88.88%",
    "0%",
  ]);
  assert.deepEqual([5, 61_000, 7_199_000, 86_400_000].map(timeSpent), [
    "less than a second",
    "1 min 1 s",
    "1 h 59 min",
    "1 day",
  ]);
  assert.equal(timesText({ Unknown: 1000, Down: 60_000 }), "down for 1 min, unknown for 1 s");
  const slices = [{ Down: 1 }, { Passing: 1 }, { Unknown: 1 }].map((Milliseconds) => ({
    Start: "",
    WorstAt: null,
    Milliseconds,
  }));
  assert.deepEqual([nextFailure(slices, 2, -1), nextFailure(slices, 1, 1)], [0, 1]);
});

test("page: an earlier moment has each node's checks once, and they count for its instances", () => {
  const Checks = [{ Node: "n", CheckID: "disk", Name: "", Status: "critical", ServiceID: "", Output: "" }];
  const rows = ["a", "b"].map((ID) => ({ Node: { Node: "n", Address: "" }, Service: { ID, Service: "web" }, Checks }));
  const { nodes, services } = catalogOf(rows);
  assert.deepEqual([nodes.get("n")?.checks.length, services.get("web")?.counts.hit], [1, 2]);
});
