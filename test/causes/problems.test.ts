import assert from "node:assert/strict";
import { test } from "node:test";
import type { CatalogBuilder } from "../../src/causes/catalog.ts";
import { problemsOf, trafficSummary } from "../../src/causes/problems.ts";
import { build, check, deadNode } from "./rows.ts";

const summaries = (builder: CatalogBuilder): string[] =>
  problemsOf(builder.read(), () => undefined).map(({ name, summary }) => `${name}: ${summary}`);

test("causes: a dead node counts as one problem, not one for each instance", () => {
  const builder = build(deadNode, check("C", "web", "critical"));
  assert.deepEqual(summaries(builder), ["c: node does not answer, and takes 2 instances with it: db, web"]);
  builder.change(deadNode, { ...deadNode, Status: "passing" });
  assert.deepEqual(summaries(builder), ["web: 1 of 3 instances critical"]);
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
    "solo: 1 of 1 instance critical",
    "db: 1 of 3 instances critical",
    "web: 2 of 3 instances critical",
    "db: 1 of 3 instances warns",
    "db: 1 of 3 instances in maintenance: “upgrade”",
  ]);
  assert.equal(trafficSummary(builder.read()), "5 of 7 instances get no traffic. None is left of solo.");
  assert.equal(
    summaries(build(check("a", "web", "critical", "refused"), check("b", "web", "critical", "timeout"))).length,
    2,
  );
});
