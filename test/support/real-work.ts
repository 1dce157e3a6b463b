// Counts work that ends in real time: Web Crypto, gzip and imports. A virtual clock stands still during such work, or a
// slow thread would look like a timeout. Web Crypto is seen on every runtime, and the other two on Node.
import { tracingChannel } from "node:diagnostics_channel";
import process from "node:process";
import { setImmediate } from "node:timers/promises";

const pending = new Set<object>();
const waiters: (() => void)[] = [];
let ends = 0;

function end(work: object): void {
  if (!pending.delete(work)) return;
  ends += 1;
  if (pending.size === 0) for (const wake of waiters.splice(0)) wake();
}

export const hasRealWork = (): boolean => pending.size > 0;

/** Takes one turn of the event loop, and more until a whole turn has passed without such work. */
export async function quietTurn(): Promise<void> {
  for (;;) {
    const before = ends;
    await setImmediate();
    if (pending.size > 0) await new Promise<void>((wake) => waiters.push(wake));
    else if (ends === before) return;
  }
}

type Method = (this: object, ...args: unknown[]) => unknown;
type Methods = Record<string, Method>;

function watchWebCrypto(): void {
  const subtle = Object.getPrototypeOf(crypto.subtle) as Methods;
  for (const [name, method] of Object.entries(Object.getOwnPropertyDescriptors(subtle))) {
    if (name === "constructor" || typeof method.value !== "function") continue;
    subtle[name] = function (...args) {
      const work = method.value!.apply(this, args);
      if (!(work instanceof Promise)) return work;
      pending.add(work);
      return work.finally(() => end(work));
    };
  }
}

/** Only zlib's native handle knows whether a stream is working, or waits for its reader or writer. */
function watchZlib(): void {
  // An import of zlib would tell the runner that every user of this file depends on the runtime.
  const sample = process.getBuiltinModule("node:zlib").createGzip();
  const handle = Object.getPrototypeOf(Reflect.get(sample, "_handle")) as Methods;
  sample.close();
  const { init, write, close } = handle;
  const ending = (method: Method): Method =>
    function (...args) {
      end(this);
      return method.apply(this, args);
    };
  // `init` gets the callback of all writes. A write that fails closes the handle instead.
  handle.init = function (...args) {
    return init!.apply(
      this,
      args.map((arg) => (typeof arg === "function" ? ending(arg as Method) : arg)),
    );
  };
  handle.close = ending(close!);
  handle.write = function (...args) {
    pending.add(this);
    return write!.apply(this, args);
  };
}

/** Only the product's imports count. The import of a test file may itself wait for a clock. */
function watchImports(): void {
  const folders = ["src", "runtimes"].map((name) => new URL(`../../${name}/`, import.meta.url).href);
  const { start, asyncEnd } = tracingChannel("module.import");
  start.subscribe((message) => {
    const work = message as { parentURL?: string };
    if (folders.some((folder) => work.parentURL?.startsWith(folder))) pending.add(work);
  });
  asyncEnd.subscribe((work) => end(work as object));
}

watchWebCrypto();
if (!("Bun" in globalThis || "Deno" in globalThis)) {
  watchZlib();
  watchImports();
}
