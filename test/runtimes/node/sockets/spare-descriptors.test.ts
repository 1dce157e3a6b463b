import assert from "node:assert/strict";
import { test } from "node:test";

const failing = (code: string) => (): Promise<string> => Promise.reject(Object.assign(new Error(code), { code }));

test("the agent uses reserved file descriptors to open files when all others are taken", async () => {
  // Test files share modules, and any agent holds descriptors back. The query gives this test its own copy.
  const { keepSpareDescriptors, withSpare } =
    await import("../../../../runtimes/node/sockets/spare-descriptors.ts?own");
  const again = (): string => "opened";
  await assert.rejects(withSpare(failing("EMFILE"), again), { code: "EMFILE" });
  keepSpareDescriptors();
  await assert.rejects(withSpare(failing("ENOENT"), again), { code: "ENOENT" });
  let opened = 0;
  for (; opened < 100 && (await withSpare(failing("EMFILE"), again).catch(() => "")) === "opened"; opened++);
  assert.ok(opened > 2 && opened < 100, `${opened}`);
  keepSpareDescriptors();
  assert.equal(await withSpare(failing("ENFILE"), again), "opened");
});
