// The data directory lock: a live holder keeps it, a dead one loses it, and exactly one of several contenders gets it.
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import fs from "node:fs";
import { hostname, tmpdir } from "node:os";
import { join } from "node:path";
import process from "node:process";
import { test } from "node:test";
import { fileURLToPath } from "node:url";
import {
  acquireDataDir,
  type DataDirLock,
  type DataDirOptions,
} from "../../../../runtimes/node/storage/data-dir-lock.ts";
import { type ErrorCode, OperationalError } from "../../../../src/types/error.ts";
import { HUNG_MS } from "../../../support/eventually.ts";

/** Some runtimes' default timeouts are too short for a busy machine. */
const SLOW = { timeout: HUNG_MS };

const DENO = fileURLToPath(new URL("../../../../node_modules/.bin/deno", import.meta.url));
const hasProc = fs.existsSync("/proc/self/stat");

async function inDir(run: (dir: string) => Promise<void>): Promise<void> {
  const dir = fs.mkdtempSync(join(tmpdir(), "proconsul-lock-"));
  try {
    await run(dir);
  } finally {
    fs.rmSync(dir, { recursive: true, force: true });
  }
}

async function assertRefused(code: ErrorCode, message: RegExp, attempt: Promise<unknown>): Promise<void> {
  await assert.rejects(attempt, (error) => {
    assert.ok(error instanceof OperationalError, String(error));
    assert.equal(error.code, code);
    assert.match(error.message, message);
    return true;
  });
}

/** Another process that tries to lock the directory. `answer` is its result. A confined one is Deno with the manual's permissions. */
function contender(
  dir: string,
  confined?: DataDirOptions,
): { kill: () => Promise<void>; answer: Promise<string>; pause: () => void } {
  const runtime = "Deno" in globalThis ? ["run", "-A", "--no-check"] : [];
  const file = fileURLToPath(new URL("data-dir-lock-child.ts", import.meta.url));
  const permissions = ["--no-prompt", "--allow-env", "--allow-sys", `--allow-read=${dir}`, `--allow-write=${dir}`];
  const [program, ...words] = confined ? [DENO, "run", ...permissions] : [process.execPath, ...runtime];
  const child = spawn(program!, [...words, file, dir, JSON.stringify(confined ?? {})], {
    stdio: ["pipe", "pipe", "inherit"],
  });
  const closed = new Promise<void>((resolve) => child.on("close", () => resolve()));
  const answer = new Promise<string>((resolve, reject) => {
    let output = "";
    child.stdout.on("data", (chunk: Uint8Array) => {
      output += new TextDecoder().decode(chunk);
      if (output.includes("\n")) resolve(output.trim());
    });
    child.on("error", reject);
  });
  const kill = async (): Promise<void> => {
    child.kill("SIGKILL");
    await closed;
  };
  return { kill, answer, pause: () => void process.kill(child.pid!, "SIGSTOP") };
}

function lockFiles(dir: string): string[] {
  return fs.readdirSync(dir).filter((name) => name.startsWith("agent.lock"));
}

/** Rewrites the lock file as if another process had written it. */
function plant(dir: string, changes: Record<string, unknown>): string {
  const [name] = lockFiles(dir);
  assert.ok(name !== undefined);
  const path = join(dir, name);
  fs.writeFileSync(path, JSON.stringify({ ...(JSON.parse(fs.readFileSync(path, "utf8")) as object), ...changes }));
  return path;
}

test("an agent creates its data directory, and locks out a second agent until release", SLOW, async () => {
  await inDir(async (parent) => {
    const dir = join(parent, "a", "b");
    const lock = await acquireDataDir(dir);
    await assertRefused(
      "conflict",
      new RegExp(`${dir} is in use by process ${process.pid} on ${hostname()}, as .*agent.lock.1 says`),
      acquireDataDir(dir),
    );
    await lock.release();
    await lock.release();
    const second = await acquireDataDir(dir);
    await assertRefused("conflict", /agent.lock.2/, acquireDataDir(dir));
    assert.deepEqual(lockFiles(dir), ["agent.lock.2"]);
    await second.release();
  });
});

test("a process holds the data directory lock until that process is killed", SLOW, async () => {
  await inDir(async (dir) => {
    const other = contender(dir);
    try {
      assert.equal(await other.answer, "taken");
      await assertRefused("conflict", /in use by process/, acquireDataDir(dir));
    } finally {
      await other.kill();
    }
    const lock = await acquireDataDir(dir);
    assert.deepEqual(lockFiles(dir), ["agent.lock.2"]);
    const late = contender(dir);
    assert.match(await late.answer, new RegExp(`conflict .*process ${process.pid} `));
    await late.kill();
    await lock.release();
  });
});

test("data directory lock: only one of many contenders takes over a dead holder's lock", SLOW, async () => {
  for (let round = 0; round < 20; round += 1) {
    await inDir(async (dir) => {
      await (await acquireDataDir(dir)).release();
      const attempts = await Promise.allSettled(Array.from({ length: 12 }, () => acquireDataDir(dir)));
      const taken = attempts.filter((attempt) => attempt.status === "fulfilled");
      assert.equal(taken.length, 1, `round ${round}`);
      for (const attempt of attempts) {
        if (attempt.status === "rejected") assert.equal((attempt.reason as OperationalError).code, "conflict");
      }
      await taken[0]?.value.release();
    });
  }
});

test("a slow contender does not get a data directory lock that changed hands twice meanwhile", SLOW, async () => {
  await inDir(async (dir) => {
    await (await acquireDataDir(dir)).release();
    const link = fs.promises.link;
    let holder: DataDirLock | null = null;
    fs.promises.link = async (...args) => {
      fs.promises.link = link;
      // Meanwhile the next lock number is taken and released, and the holder after it deletes that file.
      await (await acquireDataDir(dir)).release();
      holder = await acquireDataDir(dir);
      await link(...args);
    };
    try {
      await assertRefused("conflict", /agent.lock.3 says/, acquireDataDir(dir));
    } finally {
      fs.promises.link = link;
    }
    assert.deepEqual(lockFiles(dir), ["agent.lock.3"]);
    await (holder as DataDirLock | null)?.release();
  });
});

test("the data directory lock never has two holders under rapid locking and unlocking", SLOW, async () => {
  await inDir(async (dir) => {
    let holders = 0;
    let taken = 0;
    const contend = async (): Promise<void> => {
      for (let i = 0; i < 60; i += 1) {
        let lock;
        try {
          lock = await acquireDataDir(dir);
        } catch (error) {
          assert.equal((error as OperationalError).code, "conflict");
          continue;
        }
        holders += 1;
        taken += 1;
        assert.equal(holders, 1);
        await new Promise((resolve) => setImmediate(resolve));
        assert.equal(holders, 1);
        holders -= 1;
        await lock.release();
      }
    };
    await Promise.all(Array.from({ length: 12 }, contend));
    assert.ok(taken > 5, `taken ${taken} times`);
  });
});

test("data directory lock: only one of several concurrent processes gets the lock", SLOW, async () => {
  await inDir(async (dir) => {
    const all = Array.from({ length: 5 }, () => contender(dir));
    const answers = await Promise.all(all.map(({ answer }) => answer));
    assert.equal(answers.filter((answer) => answer === "taken").length, 1, answers.join("; "));
    await Promise.all(all.map(({ kill }) => kill()));
  });
});

test(
  "a stale data directory lock is taken over even if another process reuses its PID",
  { skip: !hasProc },
  async () => {
    await inDir(async (dir) => {
      await acquireDataDir(dir);
      plant(dir, { start: "1" });
      await (await acquireDataDir(dir)).release();
    });
  },
);

test("data directory lock: a lock from before a reboot is taken over", SLOW, async () => {
  await inDir(async (dir) => {
    await acquireDataDir(dir);
    plant(dir, { boot: "another boot" });
    await (await acquireDataDir(dir)).release();
  });
});

test(
  "a process in another container keeps the data directory lock while it refreshes the lock file",
  SLOW,
  async () => {
    await inDir(async (dir) => {
      // This process keeps touching the file, although the file names another container.
      const lock = await acquireDataDir(dir, { touchMs: 20 });
      plant(dir, { namespace: "another container", pid: 1 });
      await assertRefused("conflict", /in use by process 1 on/, acquireDataDir(dir, { silentMs: 60_000 }));
      await lock.release();
    });
  },
);

test(
  "a process in another container, without a kernel lock, loses the data directory if it stops refreshing the lock file",
  SLOW,
  async () => {
    await inDir(async (dir) => {
      await acquireDataDir(dir, { touchMs: 1_000_000 });
      const path = plant(dir, { namespace: "another container", pid: process.pid, locked: undefined });
      const past = new Date(Date.now() - 60_000);
      fs.utimesSync(path, past, past);
      await (await acquireDataDir(dir, { silentMs: 50_000 })).release();
    });
    await inDir(async (dir) => {
      // If the holder's clock is ahead of ours, only waiting shows whether it is alive.
      await acquireDataDir(dir, { touchMs: 1_000_000 });
      const path = plant(dir, { namespace: "another container", pid: process.pid, locked: undefined });
      const future = new Date(Date.now() + 3_600_000);
      fs.utimesSync(path, future, future);
      await (await acquireDataDir(dir, { silentMs: 300 })).release();
    });
  },
);

const ON_LINUX = { ...SLOW, skip: process.platform !== "linux" && "it needs Linux's flock" };
const ELSEWHERE = { namespace: "another container", host: "another name", pid: 1 };

test("data directory lock: a paused container keeps it, and a killed one loses it at once", ON_LINUX, async () => {
  await inDir(async (dir) => {
    const other = contender(dir);
    try {
      assert.equal(await other.answer, "taken");
      other.pause();
      fs.utimesSync(plant(dir, ELSEWHERE), 0, 0);
      await assertRefused("conflict", /in use by process 1 on another name/, acquireDataDir(dir, { silentMs: 300 }));
    } finally {
      await other.kill();
    }
    // Waiting for silence would outlast the test.
    plant(dir, ELSEWHERE);
    const attempts = await Promise.allSettled([1, 2, 3].map(() => acquireDataDir(dir, { silentMs: 3_600_000 })));
    const taken = attempts.filter((attempt) => attempt.status === "fulfilled");
    assert.equal(taken.length, 1);
    await taken[0]?.value.release();
  });
});

test(
  "data directory lock: a free kernel lock proves nothing of another kernel, mount or version",
  ON_LINUX,
  async () => {
    for (const changes of [{ boot: "another machine" }, { locked: "1:1" }, { locked: undefined }])
      await inDir(async (dir) => {
        const other = contender(dir);
        await other.answer;
        await other.kill();
        const path = plant(dir, { ...ELSEWHERE, ...changes });
        const touches = setInterval(() => fs.utimesSync(path, new Date(), new Date()), 20);
        const attempt = acquireDataDir(dir, { silentMs: 3_600_000 }).finally(() => clearInterval(touches));
        await assertRefused("conflict", /in use by process 1/, attempt);
      });
  },
);

const BRIEF = { silentMs: 300 };
/** Waiting for silence would outlast the test. */
const ENDLESS = { silentMs: 3_600_000 };

async function confinedAnswer(dir: string, options: DataDirOptions): Promise<string> {
  const { answer, kill } = contender(dir, options);
  return answer.finally(kill);
}

for (const [who, confined] of [
  ["a confined", BRIEF],
  ["an ordinary", undefined],
] as const)
  test(`data directory lock: ${who} holder keeps a confined Deno out while paused, but not once killed`, ON_LINUX, () =>
    inDir(async (dir) => {
      const other = contender(dir, confined);
      try {
        assert.equal(await other.answer, "taken");
        other.pause();
        fs.utimesSync(plant(dir, {}), 0, 0);
        assert.match(await confinedAnswer(dir, BRIEF), /^conflict .* is in use by/);
        await assertRefused("conflict", /is in use by/, acquireDataDir(dir, BRIEF));
      } finally {
        await other.kill();
      }
      assert.equal(await confinedAnswer(dir, ENDLESS), "taken");
    }),
  );

test("data directory lock: without a start time, a reused process ID does not keep it", ON_LINUX, () =>
  inDir(async (dir) => {
    assert.equal(await confinedAnswer(dir, BRIEF), "taken");
    plant(dir, { pid: process.pid, start: null });
    await (await acquireDataDir(dir, ENDLESS)).release();
  }),
);

test("data directory lock: an earlier version that may be paused keeps it, and the error's remedy works", SLOW, () =>
  inDir(async (dir) => {
    await (await acquireDataDir(dir)).release();
    const path = plant(dir, { released: false, start: null, boot: null, namespace: null });
    fs.utimesSync(path, 0, 0);
    await assertRefused("conflict", /may be in use by .* delete .*agent.lock.1 /, acquireDataDir(dir, BRIEF));
    assert.match(await confinedAnswer(dir, BRIEF), /^conflict .* may be in use by/);
    fs.rmSync(path);
    await (await acquireDataDir(dir, ENDLESS)).release();
  }),
);

test("data directory lock: an empty lock file is taken over after a wait", SLOW, async () => {
  await inDir(async (dir) => {
    fs.writeFileSync(join(dir, "agent.lock.4"), "");
    const lock = await acquireDataDir(dir, { silentMs: 300 });
    assert.deepEqual(lockFiles(dir), ["agent.lock.5"]);
    await lock.release();
  });
});

test("an agent refuses a data directory that is not a writable directory, and names the path", SLOW, async () => {
  await inDir(async (dir) => {
    const file = join(dir, "file");
    fs.writeFileSync(file, "");
    await assertRefused("storage-failed", new RegExp(`${file} is not a directory`), acquireDataDir(file));
    await assertRefused(
      "storage-failed",
      new RegExp(`${file}/below is not a directory`),
      acquireDataDir(join(file, "below")),
    );
    if (process.getuid?.() !== 0) {
      fs.mkdirSync(join(dir, "closed"), { mode: 0o500 });
      await assertRefused(
        "storage-failed",
        new RegExp(`write to the data directory ${dir}/closed`),
        acquireDataDir(join(dir, "closed")),
      );
    }
  });
  // Nobody can make files there, not even root.
  if (hasProc)
    await assertRefused("storage-failed", /write to the data directory \/proc\/self/, acquireDataDir("/proc/self"));
});

// mkdir under /proc fails with "no such file", as it does in automounted directories.
test("data directory: a directory that cannot be created is an error", { timeout: 5_000, skip: !hasProc }, () =>
  assertRefused("storage-failed", /^Cannot make the data directory /, acquireDataDir("/proc/proconsul/data")),
);
