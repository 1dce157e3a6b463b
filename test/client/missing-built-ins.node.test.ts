// Some browsers and edge runtimes lack built-ins that Node has. This repeats the client's tests without them.
// Runner: 0.25 cores, own process, repeats

export {};

const MISSING: readonly [owner: object, names: readonly string[]][] = [
  // The edge runtime of Next.js lacks this one.
  [AbortSignal, ["any"]],
  [Error, ["isError"]],
  [Map.prototype, ["getOrInsert", "getOrInsertComputed"]],
  [WeakMap.prototype, ["getOrInsert", "getOrInsertComputed"]],
  [globalThis, ["AsyncDisposableStack", "DisposableStack", "SuppressedError", "Temporal"]],
];
for (const [owner, names] of MISSING) for (const name of names) Reflect.deleteProperty(owner, name);

await import("./watch/blocking-watch.test.ts");
await import("./client.test.ts");
await import("./discovery/discovery.test.ts");
await import("./json.test.ts");
await import("./kv/entry.test.ts");
await import("./locks/lock.test.ts");
await import("./registration/registration.test.ts");
await import("./replica/replica.test.ts");
await import("./watch/watch-stream.test.ts");
