// `json` with a Standard Schema. These have the forms that Zod, Valibot and ArkType give.
import assert from "node:assert/strict";
import { test } from "node:test";
import { json, type StandardSchema, text } from "../../../src/client/index.ts";

const schemaOf = <T>(validate: StandardSchema<T>["~standard"]["validate"]) => ({ "~standard": { validate } });
const utf8 = (value: string) => new TextEncoder().encode(value);
const length = schemaOf<number>((value) =>
  typeof value === "string" ? { value: value.length } : { issues: [{ message: "must be a string" }] },
);

test("a schema's output is the value, and writes are not checked", () => {
  const value: number = json(length).decode(utf8('"abc"'));
  assert.equal(value, 3);
  assert.equal(text.decode(utf8(json(length).encode(3) as string)), "3");
  assert.equal(json(schemaOf(() => ({ value: undefined }))).decode(utf8("1")), undefined);
});

test("each issue is a line with its path, even if the outcome also has a value", () => {
  const issues = [
    { message: "is missing", path: ["user", 0, Symbol("s")] },
    { message: "is too long", path: [{ key: "tags" }, { key: 1 }] },
    { message: "is wrong", path: [] },
  ];
  assert.throws(() => json(schemaOf(() => ({ value: 1, issues }))).decode(utf8("1")), {
    name: "Error",
    message: "user.0.Symbol(s): is missing\ntags.1: is too long\nis wrong",
    cause: issues,
  });
});

test("a schema that is also a function is not called", () => {
  const schema = Object.assign(() => "errors", length);
  const value: number = json(schema).decode(utf8('"ab"'));
  assert.equal(value, 2);
  assert.throws(() => json(schema).decode(utf8("1")), /must be a string/);
});

test("an asynchronous schema throws a TypeError, and leaves no rejection unhandled", () => {
  const schema = schemaOf(() => Promise.reject(new Error("late")));
  assert.throws(() => json(schema).decode(utf8("1")), { name: "TypeError", message: /synchronous/ });
});
