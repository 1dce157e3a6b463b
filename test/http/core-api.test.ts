// A lean agent looks for a route or an endpoint in the rest of the API only if it has found none.
import assert from "node:assert/strict";
import { test } from "node:test";
import { features } from "../../src/features/all.ts";
import { routerOf } from "../../src/http/router.ts";
import { core, routesOf, withRest } from "../../src/http/core-api.ts";

const first = [core, ...features];
const rest = (await withRest(first)).filter((api) => !first.includes(api));

test("lazily loaded routes do not overlap with the routes loaded at startup", () => {
  const pathsOf = (apis: typeof rest): string[] =>
    routesOf(apis).flatMap(({ path }) => (path === "/v1/watch" ? [] : path));
  const finder = (paths: string[]) => routerOf(new Map(paths.map((path) => [path, path])));
  const early = pathsOf(first);
  const late = pathsOf(rest);
  const before = finder(early);
  const whole = finder([...early, ...late]);
  assert.deepEqual(
    late.filter((path) => before(path.replace("*", "x")) !== undefined),
    [],
  );
  for (const path of [...early, ...late].flatMap((each) => [each.replace("*", "x"), each.replace("/*", "")]))
    if (before(path) !== undefined) assert.equal(before(path), whole(path), path);
});

test("a lazily loaded RPC endpoint never replaces an endpoint loaded at startup", () => {
  const namesOf = (apis: typeof rest): string[] =>
    apis.flatMap(({ endpoints = [] }) => endpoints.map(({ name }) => name));
  assert.deepEqual(
    namesOf(rest).filter((name) => namesOf(first).includes(name)),
    [],
  );
});
