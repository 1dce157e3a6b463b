// Counts the steps of the product's code in each turn of the event loop, so that a test needs no clock. A step is a
// call or a block that V8's coverage counts, or a few items of a built-in function that takes a whole value.
// Import this before the product, because V8 counts blocks only in code that it compiles afterwards.
import { Session } from "node:inspector";
import { setImmediate } from "node:timers/promises";
import { cpuMs } from "./cpu-time.ts";

const PRODUCT = new URL("../../src/", import.meta.url).href;
/** These mostly loop over single bytes, so four of their blocks make a step. */
const BYTEWISE = /\/(?:codec\/value(?:-encoder)?|util\/(?:crc32c|fnv)|state\/(?:state-hash|row-key))\.ts$/;
/** Asking V8 takes long, so turns that use less CPU time than this together are counted as one. */
const GROUP_MS = 25;

const session = new Session();
session.connect();
session.post("Profiler.enable");
session.post("Profiler.startPreciseCoverage", { callCount: true, detailed: true });

let builtInSteps = 0;
let takenAtMs = 0;

/** Makes a built-in function add steps. */
function weigh(owner: object, name: string, stepsOf: (self: never, args: never[], result: never) => number): void {
  Object.defineProperty(owner, name, {
    value: new Proxy(Reflect.get(owner, name) as () => unknown, {
      apply(target, self, args) {
        const result: unknown = Reflect.apply(target, self, args);
        builtInSteps += stepsOf(self as never, args as never[], result as never);
        return result;
      },
    }),
  });
}
weigh(JSON, "stringify", (_self, _args, text?: string) => (text?.length ?? 0) / 4);
weigh(JSON, "parse", (_self, [text]: string[]) => String(text).length / 2);
for (const name of ["keys", "values", "entries"]) weigh(Object, name, (_self, _args, { length }: unknown[]) => length);
for (const name of ["includes", "indexOf"]) weigh(Array.prototype, name, ({ length }: unknown[]) => length / 8);
for (const name of ["slice", "concat", "flat", "flatMap", "sort", "toSorted"])
  weigh(Array.prototype, name, (_self, _args, { length }: unknown[]) => length / 8);

/** The steps of one turn, and the function that took most of them. */
export interface Turn {
  readonly steps: number;
  readonly busiest: string;
}

/** The steps since the last call. */
function take(): Turn {
  let steps = builtInSteps;
  let most = builtInSteps;
  let busiest = "built-in functions";
  session.post("Profiler.takePreciseCoverage", (error, { result }) => {
    if (error !== null) throw error;
    for (const { url, functions } of result.filter((script) => script.url.startsWith(PRODUCT)))
      for (const { functionName, ranges } of functions) {
        const own = ranges.reduce((sum, { count }) => sum + count, 0) / (BYTEWISE.test(url) ? 4 : 1);
        if (own > most) [most, busiest] = [own, `${url.slice(PRODUCT.length)} ${functionName}`];
        steps += own;
      }
  });
  builtInSteps = 0;
  return { steps: Math.round(steps), busiest };
}

/**
 * Runs some work, and returns its longest turn. That may include a few short turns before it. Work that is short
 * altogether has no steps.
 */
export async function longestTurn(work: () => Promise<unknown>): Promise<Turn> {
  let longest: Turn = { steps: 0, busiest: "" };
  if (cpuMs() - takenAtMs >= GROUP_MS) {
    take();
    takenAtMs = cpuMs();
  }
  const run = { isOver: false };
  const done = work().finally(() => (run.isOver = true));
  done.catch(() => {});
  do {
    await setImmediate();
    if (cpuMs() - takenAtMs < GROUP_MS) continue;
    const turn = take();
    takenAtMs = cpuMs();
    if (turn.steps > longest.steps) longest = turn;
  } while (!run.isOver);
  await done;
  return longest;
}
