// Runs a Worker in workerd, built as wrangler would deploy it, for tests that call it over HTTP. It runs inside
// Cloudflare's limits (test/system/cloudflare-limits).
import assert from "node:assert/strict";
import { mkdtempSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { basename, join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { convertV4MiniflareOptions, Miniflare, type V4WorkerOptions } from "miniflare";
import type { BoundBucket } from "../../../runtimes/cloudflare/object-state.ts";
import { buildWorker } from "../../../scripts/worker.ts";
import { madeOnce } from "../../support/built.ts";
import { inTime } from "../../support/time-bounds.ts";
import { FREE_PLAN, type Limits, type Usage } from "../../system/cloudflare-limits/account.ts";
import { limitedCode, WRAPPER_FLAG } from "../../system/cloudflare-limits/wrap-code.ts";

/** The Worker as it is deployed. */
export const PRODUCT = "runtimes/cloudflare/index.ts";
/** The same Worker, with objects that tests can abort. */
export const HARNESS = "test/runtimes/cloudflare/harness.ts";

/** The modules of a Worker by their names: index.js, and what it imports. */
export type WorkerCode = Readonly<Record<string, string>>;

/** Builds a Worker as for wrangler. */
export function bundle(main: string = PRODUCT): Promise<WorkerCode> {
  return madeOnce(main === PRODUCT ? "worker" : `worker-${basename(main, ".ts")}`, async () => {
    const dir = mkdtempSync(join(tmpdir(), "proconsul-worker-"));
    try {
      await buildWorker(main, dir);
      return codeIn(dir);
    } finally {
      rmSync(dir, { recursive: true, force: true });
    }
  });
}

/** The modules that a build has left in a folder. */
export function codeIn(dir: string): WorkerCode {
  const names = readdirSync(dir, { recursive: true, encoding: "utf8" }).filter((name) => name.endsWith(".js"));
  return Object.fromEntries(names.map((name) => [name.replaceAll("\\", "/"), readFileSync(join(dir, name), "utf8")]));
}

/** What a Worker is run with. */
export interface LocalWorkerOptions {
  code: WorkerCode;
  /** Variables and secrets. */
  bindings?: Record<string, string>;
  /** A storage folder that outlives the Worker. The default is a temporary one. */
  dir?: string;
  /** The default is a free port. */
  port?: number;
  /** What differs from the free plan. Null runs the Worker bare, to measure its speed. */
  limits?: Partial<Limits> | null;
  /** Opens the inspector, on loopback. */
  isInspected?: boolean;
  /** Objects of these classes (`ReplicaObject`) run another version, as they may for minutes after a deployment. */
  others?: { code: WorkerCode; classes: readonly string[]; bindings?: Record<string, string> };
}

const CLASSES = {
  DATACENTER: "DatacenterObject",
  CHECKER: "CheckerObject",
  REPLICA: "ReplicaObject",
  WITNESS: "WitnessObject",
};

/** The compatibility flags of wrangler.toml. */
export const FLAGS: string[] = ["global_fetch_strictly_public", "enable_request_signal", "new_module_registry"];

/** Describes one version of the Worker. The classes in `elsewhere` are served by the script "others". */
async function workerOf(
  name: string,
  code: WorkerCode,
  bindings: Record<string, string>,
  elsewhere: readonly string[],
  limits: Limits | null,
): Promise<V4WorkerOptions> {
  const modules =
    limits === null ? { "index.js": "", ...code } : await limitedCode(code, Object.values(CLASSES), limits);
  const scriptOf = (className: string): string => (elsewhere.includes(className) ? "others" : "worker");
  return {
    name,
    // The first is the entry.
    modules: Object.entries(modules).map(([path, contents]) => ({
      type: "ESModule" as const,
      path,
      contents,
    })),
    compatibilityDate: "2026-04-01",
    compatibilityFlags: limits === null ? FLAGS : [...FLAGS, WRAPPER_FLAG],
    durableObjects: Object.fromEntries(
      Object.entries(CLASSES).map(([binding, className]) => {
        const scriptName = scriptOf(className);
        return [binding, { className, useSQLite: true, ...(scriptName === name ? {} : { scriptName }) }];
      }),
    ),
    r2Buckets: bindings.CONFIG?.includes("r2://") === true ? ["BACKUP"] : [],
    bindings,
  };
}

let lastStart: Promise<unknown> = Promise.resolve();

/** Starts workerd, with a heap of `heapMb` if that is given. Miniflare takes V8's flags from the environment only. */
export function startMiniflare(
  options: Parameters<typeof convertV4MiniflareOptions>[0],
  heapMb: number | undefined,
): Promise<Miniflare> {
  const start = async (): Promise<Miniflare> => {
    const { MINIFLARE_WORKERD_V8_FLAGS: flags = "" } = process.env;
    if (heapMb !== undefined) process.env.MINIFLARE_WORKERD_V8_FLAGS = `--max-old-space-size=${heapMb} ${flags}`.trim();
    try {
      // `cf: false` uses fake `request.cf` data instead of fetching it from Cloudflare.
      const miniflare = new Miniflare(convertV4MiniflareOptions({ cf: false, host: "127.0.0.1", ...options }));
      await miniflare.ready;
      return miniflare;
    } finally {
      process.env.MINIFLARE_WORKERD_V8_FLAGS = flags;
    }
  };
  return (lastStart = lastStart.then(start, start));
}

/** An object that is still busy this long after its last request has left a timer or a connection open. */
const IDLE_WITHIN_MS = 4000;
/** Longer than the ten seconds after which the platform lets an object sleep. */
const SLEEP_MS = 14_000;

/** A running Worker. */
export class LocalWorker {
  readonly base: string;
  readonly #miniflare: Miniflare;
  readonly #ownDir: string | null;
  #isStopped = false;

  private constructor(miniflare: Miniflare, base: string, ownDir: string | null) {
    this.#miniflare = miniflare;
    this.base = base;
    this.#ownDir = ownDir;
  }

  static async start({
    code,
    bindings = {},
    dir,
    port = 0,
    others,
    isInspected,
    limits: changed = {},
  }: LocalWorkerOptions): Promise<LocalWorker> {
    const ownDir = dir === undefined ? mkdtempSync(join(tmpdir(), "proconsul-objects-")) : null;
    const variables = { DATACENTERS: "dc1", ...bindings };
    const limits = changed === null ? null : { ...FREE_PLAN, ...changed };
    const workers = [await workerOf("worker", code, variables, others?.classes ?? [], limits)];
    if (others !== undefined)
      workers.push(await workerOf("others", others.code, { ...variables, ...others.bindings }, others.classes, limits));
    const miniflare = await startMiniflare(
      {
        workers,
        port,
        ...(isInspected === true && { inspectorPort: 0 }),
        resourcePersistencePath: dir ?? (ownDir as string),
      },
      limits?.heapMb,
    );
    const url = await miniflare.ready;
    return new LocalWorker(miniflare, url.origin, ownDir);
  }

  /**
   * Uses a new connection for each request. workerd closes a connection after a partly read request, and that can race
   * with the next one.
   */
  fetch(path: string, init: RequestInit = {}): Promise<Response> {
    const headers = new Headers(init.headers);
    headers.set("connection", "close");
    return fetch(this.base + path, { ...init, headers });
  }

  async text(path: string, init?: RequestInit): Promise<string> {
    return (await this.fetch(path, init)).text();
  }

  async json<T>(path: string, init?: RequestInit): Promise<T> {
    return (await this.fetch(path, init)).json() as Promise<T>;
  }

  put(path: string, body: unknown = ""): Promise<Response> {
    return this.fetch(path, { method: "PUT", body: typeof body === "string" ? body : JSON.stringify(body) });
  }

  /** What the Worker and its objects have used since the start, or since `resetUsage`. */
  usage(): Promise<Usage> {
    return this.json("/test/limits");
  }

  /** Midnight: the daily counts start again. */
  async resetUsage(): Promise<void> {
    await this.json("/test/limits", { method: "DELETE" });
  }

  /** Changes limits from now on. */
  async setLimits(limits: Partial<Omit<Limits, "heapMb">>): Promise<void> {
    await this.json("/test/limits", { method: "POST", body: JSON.stringify(limits) });
  }

  /** The bucket for backups, which exists if CONFIG names one. */
  async bucket(): Promise<BoundBucket> {
    return (await this.#miniflare.getR2Bucket("BACKUP")) as unknown as BoundBucket;
  }

  /** The inspector's WebSocket for the isolate that holds the Worker and its objects. It needs `isInspected`. */
  async inspectorUrl(): Promise<string> {
    return new URL("/core:user:worker", await this.#miniflare.getInspectorURL()).href;
  }

  /** Aborts the object, like an eviction. The next request creates a new instance. */
  async evict(): Promise<void> {
    await this.text("/test/evict", { method: "POST" }).catch(() => "");
  }

  /**
   * Lets an idle object sleep now: its memory goes, and its WebSockets stay. On a busy machine, workerd may never do so
   * by itself.
   * @throws if something keeps the object awake
   */
  async letSleep(name = "dc1", className: string = CLASSES.DATACENTER): Promise<void> {
    const evict = (which: string): Promise<void> =>
      this.#miniflare
        .unsafeEvictDurableObject("worker", className, { name: which, webSockets: "hibernate" })
        .catch((error: Error) => assert.match(error.message, /is not currently running/));
    // Miniflare sets itself up during the first call, which must not count.
    await evict("no such object");
    await inTime(IDLE_WITHIN_MS, `${name} falls asleep`, evict(name));
  }

  /** Lets a datacenter sleep, and checks that nothing wakes it for `ms`. It needs the harness. */
  async sleepThrough({
    name = "dc1",
    ms = SLEEP_MS,
    headers = {},
  }: { name?: string; ms?: number; headers?: Record<string, string> } = {}): Promise<void> {
    const instances = (): Promise<number> => this.json("/test/instances", { headers });
    const before = await instances();
    await this.letSleep(name);
    await sleep(ms);
    // If it was woken meanwhile, this ends that instance, and the count rises by two.
    await this.letSleep(name);
    assert.equal(await instances(), before + 1, "it slept once, and was not woken");
  }

  /** Stops workerd. It is safe to call this twice. */
  async stop(): Promise<void> {
    if (this.#isStopped) return;
    this.#isStopped = true;
    await this.#miniflare.dispose();
    if (this.#ownDir !== null) rmSync(this.#ownDir, { recursive: true, force: true });
  }
}
