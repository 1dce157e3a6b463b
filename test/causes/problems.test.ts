import assert from "node:assert/strict";
import { test } from "node:test";
import type { CatalogBuilder, CheckRow } from "../../src/causes/catalog.ts";
import { changeBefore, changeOf } from "../../src/causes/changes.ts";
import { problemsOf, sentencesOf, trafficSummary } from "../../src/causes/problems.ts";
import { build, check, deadNode } from "./rows.ts";

const summaries = (builder: CatalogBuilder): string[] => problemsOf(builder.read(), () => undefined).map(sentencesOf);

test("causes: a dead node counts as one problem, not one for each instance", () => {
  const builder = build(deadNode, check("C", "web", "critical"));
  assert.deepEqual(summaries(builder), ["c does not answer. This affects 2 instances of db and web."]);
  builder.change(deadNode, { ...deadNode, Status: "passing" });
  assert.deepEqual(summaries(builder), ["web is critical on 1 of 3 instances."]);
});

test("causes: problems are grouped by output, with outages first and maintenance last", () => {
  const builder = build(
    check("a", "db", "critical", "", "_service_maintenance:db"),
    check("b", "db", "warning"),
    check("a", "web", "critical", "dial 10.0.0.1:80: refused"),
    check("b", "web", "critical", "dial [fe80::a]:81: refused"),
    check("c", "db", "critical"),
    check("a", "solo", "critical"),
  );
  assert.deepEqual(summaries(builder), [
    "solo has no healthy instance. solo is critical on a.",
    "web is critical on 2 of 3 instances.",
    "db is critical on 1 of 3 instances.",
    "db has a warning on 1 of 3 instances.",
    "db is in maintenance on 1 of 3 instances: “upgrade”.",
  ]);
  assert.equal(
    trafficSummary(builder.read()),
    "solo has no healthy instance. In all, 5 of 7 instances get no traffic.",
  );
  assert.equal(
    summaries(build(check("a", "web", "critical", "refused"), check("b", "web", "critical", "timeout"))).length,
    2,
  );
});

const dead = (node: string): CheckRow => check(node, "", "critical", "", "serfHealth");
const paused = (node: string, id: string): CheckRow => check(node, id, "critical", "", `_service_maintenance:${id}`);

test("causes: a service without a healthy instance is one problem, at the top, with its reasons", () => {
  const refused = check("a", "web", "critical", "refused");
  const timeout = check("b", "web", "critical", "timeout");
  assert.deepEqual(summaries(build(refused, timeout, paused("c", "web"))), [
    "web has no healthy instance. web is critical on a. web is critical on b. web is in maintenance on c: “upgrade”.",
  ]);
  assert.deepEqual(summaries(build(refused, dead("b"), deadNode)), [
    "web has no healthy instance. web is critical on a. 2 instances are on b and c, which do not answer.",
    "b does not answer. This affects 2 instances of db and web.",
    "c does not answer. This affects 2 instances of db and web.",
  ]);
});

test("causes: an outage that one node explains belongs to that node's problem", () => {
  assert.deepEqual(summaries(build(dead("a"))), [
    "a does not answer, so solo has no healthy instance. This affects 3 instances of db, solo and web.",
  ]);
});

test("causes: a long list of names says what it leaves out", () => {
  const builder = build(deadNode);
  for (const ID of ["api", "cart", "mail"]) builder.change(undefined, { Node: "c", ID, Service: ID });
  assert.deepEqual(summaries(builder), [
    "c does not answer, so api, cart and mail have no healthy instance. This affects 5 instances of api, cart, db and 2 more services.",
  ]);
});

test("causes: in every mix of states, exactly the services that are down are named, each by one problem", () => {
  const states: ((node: string) => CheckRow[])[] = [
    () => [],
    (node) => [check(node, "web", "warning")],
    (node) => [check(node, "web", "critical", "refused")],
    (node) => [check(node, "web", "critical", "timeout")],
    (node) => [dead(node), check(node, "web", "critical")],
    (node) => [paused(node, "web")],
    (node) => [check(node, "", "critical", "", "_node_maintenance")],
  ];
  for (let mix = 0; mix < states.length ** 3; mix++) {
    const picks = [0, 1, 2].map((at) => Math.floor(mix / states.length ** at) % states.length);
    const problems = problemsOf(build(...picks.flatMap((pick, at) => states[pick]!("abc"[at]!))).read(), () => 1);
    const isDown = picks.every((pick) => pick >= 2) && picks.some((pick) => pick < 5);
    const outages = problems.filter(({ outages }) => outages.includes("web"));
    assert.equal(outages.length, +isDown, `${picks}`);
    if (!isDown) continue;
    assert.deepEqual(
      problems.filter(({ name }) => name === "web"),
      outages,
    );
    assert.deepEqual(outages[0]!.reasons.flatMap(({ instances }) => instances.map(({ node }) => node)).sort(), [
      "a",
      "b",
      "c",
    ]);
    assert.ok(problems.slice(0, problems.indexOf(outages[0]!)).every(({ isOutage }) => isOutage));
  }
});

test("causes: an outage begins with its last failure, and names the change before its first", () => {
  const times: Record<string, number | undefined> = { a: undefined, b: 100_000, c: 400_000 };
  const failing = [check("a", "web", "critical", "old"), check("b", "web", "critical", "refused"), deadNode];
  const outage = problemsOf(build(...failing).read(), ({ Node }) => times[Node])[0]!;
  assert.equal(outage.sinceMs, 400_000);
  const changes = [90, 200].map((Index) =>
    changeOf({
      Index,
      Time: new Date(Index * 1000).toISOString(),
      Kind: "kv",
      Key: `web/${Index}`,
      Before: {},
      After: {},
    })!,
  );
  assert.equal(changeBefore(outage, changes)?.name, "web/90");
});
