// Set-up for each test of one file. Files share a process, so `beforeEach` would also run for the tests of other files.
import { test, type TestContext, type TestOptions } from "node:test";

type Body = (t: TestContext) => unknown;

/** Returns a `test` that runs `before` and `after` around each of its tests. */
export function testWith({ before, after }: { before?: () => unknown; after?: () => unknown }) {
  return (name: string, ...rest: [Body] | [TestOptions, Body]): void => {
    const [options, body] = rest.length === 1 ? [{}, ...rest] : rest;
    void test(name, options, async (t) => {
      await before?.();
      try {
        await body(t);
      } finally {
        await after?.();
      }
    });
  };
}
