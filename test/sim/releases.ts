// The two versions in a simulated upgrade: 0.8.0 and the current code. The released module has its own
// classes, so its platform must throw that module's error class.
import { createAgent } from "../../src/index.ts";
import { OperationalError } from "../../src/types/error.ts";
import { loadRelease, type Release } from "../system/upgrades/released.ts";

/** The format version at which 0.8.0 can hold a group. */
export const HELD_FORMAT = 5;

let released: Release | null = null;

/** Call this before a run that uses the released version, because a run cannot wait for real I/O. */
export async function prepareReleased(): Promise<void> {
  released = await loadRelease();
}

/** Starts an agent of either version. */
export const agentMaker = (isReleased: boolean): typeof createAgent =>
  isReleased ? (released as Release).createAgent : createAgent;

/** Wraps part of a platform so that it throws the released version's errors. */
export function forReleased<T extends object>(part: T): T {
  return new Proxy(part, {
    get(_part, name): unknown {
      const value: unknown = Reflect.get(part, name, part);
      if (typeof value !== "function") return value;
      return (...args: unknown[]): unknown => {
        try {
          const result: unknown = (value as (...args: unknown[]) => unknown).apply(part, args);
          return result instanceof Promise ? result.then(given, fail) : given(result);
        } catch (error) {
          return fail(error);
        }
      };
    },
  });
}

/** Blob writers can throw too, so they are wrapped as well. */
const given = (value: unknown): unknown =>
  typeof value === "object" && value !== null && "commit" in value ? forReleased(value) : value;

function fail(error: unknown): never {
  if (!(error instanceof OperationalError)) throw error;
  const { code, message, subcode, status, isRefused, isAnswer } = error;
  const options = { subcode, isRefused, isAnswer, ...(status === undefined ? {} : { status }) };
  throw new (released as Release).OperationalError(code, message, options);
}
