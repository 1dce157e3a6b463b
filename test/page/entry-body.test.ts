import assert from "node:assert/strict";
import { test } from "node:test";
import { entryBody, entryText } from "../../page/model/config.ts";

test("an entry is written back without indentation, and intentions without their defaults", () => {
  const source = { Name: "a", Action: "allow" };
  const written = { Kind: "service-intentions", Name: "web", Sources: [source] };
  const read = { ...written, Sources: [{ ...source, Precedence: 9, Type: "consul" }], ModifyIndex: 7 };
  assert.equal(entryBody(entryText(read)), JSON.stringify(written));
  assert.equal(
    entryBody('{\n  "Config": { "a b": 18446744073709551615 }\n}'),
    '{"Config":{"a b":18446744073709551615}}',
  );
});
