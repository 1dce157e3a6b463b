// A directory that hangs, and the process of a proof that is slow or hangs.
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { test } from "node:test";
import { fileObjects } from "../../../../runtimes/node/backup/file-objects.ts";
import { runProof } from "../../../../runtimes/node/backup/proof-process.ts";
import { eventuallyWorks, temporaryDir } from "../../../support/eventually.ts";

const skip = process.platform === "win32" && "Windows has no mkfifo and no sh";
const { signal } = new AbortController();

test("requests to a directory fail while one hangs, and work again after it", { skip }, async (t) => {
  const dir = temporaryDir();
  t.after(() => dir.remove());
  const pipe = join(dir.path, "pipe");
  execFileSync("mkfifo", [pipe]);
  const objects = fileObjects(dir.path, undefined, 200);
  const requests = [objects.get("pipe"), objects.set("late", new Uint8Array(1))];
  await Promise.all(requests.map((request) => assert.rejects(request, /no reply within 0.2s/)));
  await assert.rejects(objects.has("late"), /no reply/);
  await writeFile(pipe, "");
  await eventuallyWorks("the directory answers", () => objects.list!(""));
  assert.deepEqual(await fileObjects(dir.path).list!(""), ["pipe"]);
});

test("a proof may outlast the silence while it reads, and its error has no signs of life in it", { skip }, async () => {
  const script = String.raw`for i in $(seq 30); do printf '\0'; sleep 0.1; done; echo damaged; exit 1`;
  await assert.rejects(runProof(["sh", "-c", script], {}, signal, 2000), { message: "damaged" });
});

test("a proof that reads nothing is killed, and memory is not blamed", { skip }, async () => {
  await assert.rejects(runProof(["sleep", "600"], {}, signal, 100), /because it read nothing for 0.1s/);
});
