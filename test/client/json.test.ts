import assert from "node:assert/strict";
import { test } from "node:test";
import { parseJson, stringifyJson } from "../../src/client/json.ts";
import { decodeEntry } from "../../src/client/kv/wire.ts";

test("the client's JSON parser keeps integers above 2^53 exact, and leaves numeric strings unchanged", () => {
  const text = `{"a":18446744073709551615,"b":[-9223372036854775808,9007199254740991,9007199254740993],"c":1234567890123456,
    "s":"18446744073709551615","n18446744073709551615":"n18446744073709551615","q":"a \\"12345678901234567890\\\\","e":1.2345678901234567890e3,
    "t":"s","k" : "12345678901234567890: ","empty":""}`;
  assert.deepEqual(parseJson(text), {
    a: 18446744073709551615n,
    b: [-9223372036854775808n, 9007199254740991, 9007199254740993n],
    c: 1234567890123456,
    s: "18446744073709551615",
    n18446744073709551615: "n18446744073709551615",
    q: 'a "12345678901234567890\\',
    e: 1234.567890123457,
    t: "s",
    k: "12345678901234567890: ",
    empty: "",
  });
  assert.equal(parseJson("18446744073709551615"), 18446744073709551615n);
  assert.deepEqual(parseJson('[1,"a",null,true]'), [1, "a", null, true]);
});

test("the client's JSON parser treats __proto__ as an ordinary key", () => {
  for (const text of ['{"__proto__":{"a":1}}', '{"__proto__":{"a":12345678901234567890}}']) {
    const parsed = parseJson(text) as object;
    assert.deepEqual(Object.keys(parsed), ["__proto__"]);
    assert.equal(Object.getPrototypeOf(parsed), Object.prototype);
  }
});

test("the client's JSON parser handles a large value next to long integers", () => {
  const value = "QUJD".repeat(200_000);
  assert.deepEqual(parseJson(`[{"Flags":12345678901234567890,"Value":"${value}"}]`), [
    { Flags: 12345678901234567890n, Value: value },
  ]);
});

test("the client's JSON parser throws on invalid JSON", () => {
  for (const text of ["", "{", "[12345678901234567890", "No cluster leader", '"1234567890123456789']) {
    assert.throws(() => parseJson(text), SyntaxError, text);
  }
});

test("the client writes bigints as numbers and bytes as base64 in JSON, and omits undefined", () => {
  assert.equal(
    stringifyJson({
      a: 18446744073709551615n,
      b: new Uint8Array([104, 105]),
      c: undefined,
      d: [1, null, "x"],
      'e"': {},
    }),
    '{"a":18446744073709551615,"b":"aGk=","d":[1,null,"x"],"e\\"":{}}',
  );
  assert.equal(stringifyJson(undefined), "null");
});

test("any bytes survive the client's JSON, also as part of a larger buffer", () => {
  const Value = Uint8Array.from({ length: 70_000 }, (_, at) => (at * 7) % 256).subarray(5);
  for (const given of [Value, globalThis.Buffer?.from(Value) ?? Value])
    assert.deepEqual(decodeEntry(parseJson(stringifyJson({ Value: given })) as never).Value, Value);
  assert.equal(stringifyJson(new Uint8Array(0)), '""');
});

test("bigints survive the client's JSON beside text of any script, and can be written as strings", () => {
  const value = { a: -9223372036854775808n, 鍵: "値😀", b: [18446744073709551615n, "é"] };
  assert.deepEqual(parseJson(stringifyJson(value)), value);
  assert.equal(stringifyJson([1n, 18446744073709551615n], '"'), '["1","18446744073709551615"]');
  assert.deepEqual(
    parseJson('{"a":12345678901234567890,"a":12345678901234567891,"b":1e21,"c":12345678901234567890.5}'),
    {
      a: 12345678901234567891n,
      b: 1e21,
      c: Number(12345678901234567890n),
    },
  );
});

test("the client's JSON parser does not read the digits of a long fraction as an integer", () => {
  for (const value of [[-0.0001453205348066095, 1.2453270541388703, 1e-7], 0.1234567890123456, -12.345678901234567])
    assert.deepEqual(parseJson(JSON.stringify(value)), value);
  assert.deepEqual(parseJson("[0.0001453205348066095,-9223372036854775808,18446744073709551615]"), [
    0.0001453205348066095,
    -9223372036854775808n,
    18446744073709551615n,
  ]);
});
