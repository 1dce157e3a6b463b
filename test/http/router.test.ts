import assert from "node:assert/strict";
import { test } from "node:test";
import { routerOf } from "../../src/http/router.ts";

const PATHS = ["/kv/*", "/query/*", "/query", "/role/*", "/role/self", "/role/name/*"];
const find = routerOf(new Map(PATHS.map((path) => [path, path])));

test("the HTTP router prefers an exact path, and then the longest wildcard", () => {
  assert.equal(find("/query"), "/query");
  assert.equal(find("/query/"), "/query/*");
  assert.equal(find("/role/self"), "/role/self");
  assert.equal(find("/role/self/x"), "/role/*");
  assert.equal(find("/role/name/x"), "/role/name/*");
  assert.equal(find("/kvx"), undefined);
});

test("a wildcard route also matches without its trailing slash, unless it overlaps with another route", () => {
  assert.equal(find("/kv"), "/kv/*");
  assert.equal(find("/role"), undefined);
  assert.equal(find("/role/name"), "/role/*");
});

test("the shortcut for keys gives way to a more exact route", () => {
  const finder = (...paths) => routerOf(new Map(paths.map((path) => [path, path])));
  assert.deepEqual(["/v1/kv", "/v1/kv/", "/v1/kv/a/b", "/v1/kvx"].map(finder("/v1/kv/*")), [
    "/v1/kv/*",
    "/v1/kv/*",
    "/v1/kv/*",
    undefined,
  ]);
  assert.deepEqual(["/v1/kv/a", "/v1/kv/b"].map(finder("/v1/kv/*", "/v1/kv/a")), ["/v1/kv/a", "/v1/kv/*"]);
  assert.equal(finder("/v1/*")("/v1/kv/a"), "/v1/*");
});
