import assert from "node:assert/strict";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { test } from "node:test";
import { cgroupLimit, statedLimit } from "../../../../runtimes/node/host/memory-limit.ts";

const MIB = 2 ** 20;
const stat = (mib: number) => `cache 5\nhierarchical_memory_limit ${mib * MIB}\nhierarchical_memsw_limit 7\n`;

const CASES: [name: string, own: string, files: Record<string, string>, mib: number | null][] = [
  [
    "a reservation under version 1 is no limit",
    "5:cpu,cpuacct:/x\n4:memory:/docker/a\n0::/\n",
    { "memory/memory.stat": stat(2048), "memory/memory.soft_limit_in_bytes": `${100 * MIB}\n` },
    2048,
  ],
  [
    "an ECS task's limit under version 1 counts",
    "4:memory:/ecs/task/a\n",
    { "memory/memory.stat": stat(2 ** 43), "memory/ecs/task/a/memory.stat": stat(512) },
    512,
  ],
  [
    "a slice's limit counts, and memory.high does not",
    "0::/a.slice/b.slice/c.service\n",
    {
      "a.slice/memory.max": `${300 * MIB}\n`,
      "a.slice/b.slice/memory.max": "max\n",
      "a.slice/b.slice/c.service/memory.max": `${900 * MIB}\n`,
      "a.slice/b.slice/c.service/memory.high": `${100 * MIB}\n`,
    },
    300,
  ],
  ["a container's own limit counts", "0::/\n", { "memory.max": `${200 * MIB}\n` }, 200],
  ["max is no limit", "0::/a\n", { "a/memory.max": "max\n" }, Infinity],
  ["without files, nothing is known", "", {}, null],
];

for (const [name, own, files, mib] of CASES)
  test(`cgroups: ${name}`, () => {
    const root = mkdtempSync(join(tmpdir(), "cgroup-"));
    const write = (path: string, text: string) => {
      mkdirSync(dirname(join(root, path)), { recursive: true });
      writeFileSync(join(root, path), text);
    };
    try {
      write("proc/self/cgroup", own);
      for (const [path, text] of Object.entries(files)) write(`sys/fs/cgroup/${path}`, text);
      assert.equal(cgroupLimit(root), mib && mib * MIB);
    } finally {
      rmSync(root, { recursive: true });
    }
  });

test("the environment can state the limit, and a wrong size is an error", () => {
  const stated = (text: string) => ((process.env["PROCONSUL_MEMORY_LIMIT"] = text), statedLimit());
  try {
    assert.deepEqual(["", "200MiB", "2Gi", "209715200"].map(stated), [null, 200 * MIB, 2048 * MIB, 200 * MIB]);
    for (const text of ["much", "200", "-1GiB"]) assert.throws(() => stated(text), /give a size such as/);
  } finally {
    delete process.env["PROCONSUL_MEMORY_LIMIT"];
  }
});
