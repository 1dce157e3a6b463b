// An application can change its import from `client` to `client/routing` or `client/admin`, and nothing else.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import * as admin from "../../src/client/admin.ts";
import * as plain from "../../src/client/index.ts";
import * as routing from "../../src/client/routing/index.ts";

for (const [path, entry] of Object.entries({ "routing/index.ts": routing, "admin.ts": admin }))
  test(`${path} exports every value and type of the plain client`, () => {
    const differing = Object.entries(plain).filter(([name, value]) => Reflect.get(entry, name) !== value);
    assert.deepEqual(differing, [["createClient", plain.createClient]]);
    assert.equal(typeof entry.createClient, "function");
    // Types leave no trace at run time. This line brings them all, also those of tomorrow.
    const source = readFileSync(new URL(`../../src/client/${path}`, import.meta.url), "utf8");
    assert.match(source, /^export \* from "\.\.?\/index\.ts";$/m);
  });
