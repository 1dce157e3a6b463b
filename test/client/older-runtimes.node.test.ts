// The client must run on Node 20 and browsers of the same age. This repeats its tests with newer features removed.
// Runner: 0.25 cores, own process

export {};

/** Language features and globals that are in Node 26 but not in Node 20. */
const LATER: readonly [owner: object, names: readonly string[]][] = [
  // Node 20 has this one, but the edge runtime of Next.js does not.
  [AbortSignal, ["any"]],
  [Promise, ["withResolvers", "try"]],
  [Array, ["fromAsync"]],
  [Object, ["groupBy"]],
  [Map, ["groupBy"]],
  [JSON, ["rawJSON", "isRawJSON"]],
  [RegExp, ["escape"]],
  [Error, ["isError"]],
  [Math, ["f16round"]],
  [Uint8Array, ["fromBase64", "fromHex"]],
  [Uint8Array.prototype, ["toBase64", "toHex", "setFromBase64", "setFromHex"]],
  [ArrayBuffer.prototype, ["detached", "transfer", "transferToFixedLength"]],
  [
    Set.prototype,
    ["difference", "intersection", "isDisjointFrom", "isSubsetOf", "isSupersetOf", "symmetricDifference", "union"],
  ],
  [
    Object.getPrototypeOf(Object.getPrototypeOf([].values())) as object,
    ["drop", "every", "filter", "find", "flatMap", "forEach", "map", "reduce", "some", "take", "toArray"],
  ],
  [
    globalThis,
    [
      "AsyncDisposableStack",
      "CloseEvent",
      "DisposableStack",
      "Float16Array",
      "Iterator",
      "Navigator",
      "SuppressedError",
      "URLPattern",
      "WebSocket",
      "navigator",
    ],
  ],
];
const withResolvers = Reflect.get(Promise, "withResolvers");
for (const [owner, names] of LATER) for (const name of names) Reflect.deleteProperty(owner, name);
// Node's own `fetch` needs this one.
Object.defineProperty(Promise, "withResolvers", {
  get: () => (new Error().stack!.split("\n")[2]!.includes("node:internal") ? withResolvers : undefined),
});
// Older revivers do not receive a number's source text.
const { parse } = JSON;
JSON.parse = (text, reviver) =>
  parse(
    text,
    reviver &&
      function (this: unknown, name, value) {
        return reviver.call(this, name, value);
      },
  );

await import("./watch/blocking-watch.test.ts");
await import("./client.test.ts");
await import("./discovery/discovery.test.ts");
await import("./json.test.ts");
await import("./kv/entry.test.ts");
await import("./locks/lock.test.ts");
await import("./registration/registration.test.ts");
await import("./replica/replica.test.ts");
await import("./watch/watch-stream.test.ts");
