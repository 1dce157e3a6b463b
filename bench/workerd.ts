// Starts a Worker and finds its workerd process. On a busy machine, CPU time is more reliable than wall time.
import { readFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { LocalWorker, type LocalWorkerOptions } from "../test/runtimes/cloudflare/local-worker.ts";

/** A Worker and its process. */
export interface Measured {
  readonly worker: LocalWorker;
  /** The process id of workerd. */
  readonly pid: number;
}

/** Starts a Worker, without the wrapper of limits unless `options` has some. Must not be called concurrently. */
export async function start(options: LocalWorkerOptions): Promise<Measured> {
  const before = children();
  const worker = await LocalWorker.start({ limits: null, ...options });
  return { worker, pid: children().find((pid) => !before.includes(pid)) as number };
}

const children = (): number[] =>
  readFileSync(`/proc/${process.pid}/task/${process.pid}/children`, "utf8").trim().split(" ").map(Number);

const SAMPLE_MS = 10;
const COLLECT_MS = 300;
const PROFILE_US = 100;

interface HeapUsage {
  usedSize: number;
  embedderHeapUsedSize: number;
  /** Array buffers and external strings. */
  backingStorageSize: number;
}

/** Reads the heap of a Worker's isolate through the inspector. It gets no answer while the isolate runs code. */
export class HeapProbe {
  readonly #socket: WebSocket;
  #id = 0;
  /** workerd has no default context to evaluate in. */
  #contextId: number | undefined;

  private constructor(socket: WebSocket) {
    this.#socket = socket;
    socket.addEventListener("message", ({ data }) => {
      const { method, params } = JSON.parse(data as string) as { method?: string; params: { context: { id: number } } };
      if (method === "Runtime.executionContextCreated") this.#contextId = params.context.id;
    });
  }

  static async open(worker: LocalWorker): Promise<HeapProbe> {
    const socket = new WebSocket(await worker.inspectorUrl());
    await new Promise((resolve, reject) => Object.assign(socket, { onopen: resolve, onerror: reject }));
    const probe = new HeapProbe(socket);
    await probe.#call("Runtime.enable");
    return probe;
  }

  /**
   * Samples the heap until `run` has ended. `gapMs` is the longest time without a sample.
   * @param collects removes the garbage before each sample. workerd needs V8's flag `--expose-gc` for that.
   */
  async peakDuring(
    run: () => Promise<unknown>,
    collects: boolean,
  ): Promise<{ bytes: number; samples: number; gapMs: number }> {
    const peak = { bytes: 0, samples: 0, gapMs: 0 };
    const ended = run().then(() => true);
    for (let isLast = false; !isLast; peak.samples++) {
      const beforeMs = performance.now();
      isLast = await Promise.race([ended, sleep(collects ? COLLECT_MS : SAMPLE_MS, false)]);
      // Array buffers are freed in the background, and a second collection waits for that.
      if (collects) await this.#call("Runtime.evaluate", { expression: "gc(), gc()", contextId: this.#contextId });
      const { usedSize, embedderHeapUsedSize, backingStorageSize } =
        await this.#call<HeapUsage>("Runtime.getHeapUsage");
      peak.bytes = Math.max(peak.bytes, usedSize + embedderHeapUsedSize + backingStorageSize);
      peak.gapMs = Math.max(peak.gapMs, performance.now() - beforeMs);
    }
    return peak;
  }

  /** How long the isolate ran code during `run`, by the profiler's samples. */
  async busyMsDuring(run: () => Promise<unknown>): Promise<number> {
    await this.#call("Profiler.enable");
    await this.#call("Profiler.setSamplingInterval", { interval: PROFILE_US });
    await this.#call("Profiler.start");
    await run();
    const { profile } = await this.#call<{ profile: { timeDeltas: number[] } }>("Profiler.stop");
    // There are samples only while the isolate is entered, so a long gap is idle time.
    return profile.timeDeltas.reduce((sum, us) => sum + Math.min(us, 2 * PROFILE_US), 0) / 1000;
  }

  close(): void {
    this.#socket.close();
  }

  #call<T>(method: string, params?: object): Promise<T> {
    const id = ++this.#id;
    this.#socket.send(JSON.stringify({ id, method, params }));
    return new Promise((resolve, reject) => {
      const heard = ({ data }: MessageEvent): void => {
        const message = JSON.parse(data as string) as {
          id?: number;
          result?: T & { exceptionDetails?: object };
          error?: object;
        };
        if (message.id !== id) return;
        this.#socket.removeEventListener("message", heard);
        const failure = message.error ?? message.result?.exceptionDetails;
        if (failure === undefined) resolve(message.result as T);
        else reject(new Error(`${method} failed: ${JSON.stringify(failure)}`));
      };
      this.#socket.addEventListener("message", heard);
    });
  }
}
