// An agent on an object's storage and a virtual clock, which a test can evict and wake.
import assert from "node:assert/strict";
import type { DurableStorage } from "../../../runtimes/cloudflare/object-state.ts";
import { SqlBlobs } from "../../../runtimes/cloudflare/storage/blobs.ts";
import { SqlLogStore } from "../../../runtimes/cloudflare/storage/log-store.ts";
import { createTables } from "../../../runtimes/cloudflare/storage/schema.ts";
import { SqlTables } from "../../../runtimes/cloudflare/storage/tables.ts";
import { startTestAgent, type TestAgent, type TestBody, type TestReply } from "../../support/agent.ts";
import { FakeStorage } from "./fake-storage.ts";

/** How long an object keeps its timers after the last request. */
const IDLE_MS = 1000;

/** One datacenter over several instances. Change `settings` or `heldBytes` between two of them. */
export class Sleeper {
  readonly storage: FakeStorage = new FakeStorage();
  settings: Record<string, unknown> = {};
  heldBytes: number = 80 * 1024 * 1024;
  headers: Record<string, string> = {};
  /** On the wall clock. */
  alarm: number | null = null;
  wallMs: number = Date.UTC(2030, 0, 1);
  /** The rows that the present instance has read. */
  rowsRead = 0;
  /** Called before each statement. It may throw. */
  before: (query: string, bindings: unknown[]) => void = () => {};
  /** The URLs that checks have asked for. */
  readonly probed: string[] = [];
  /** What those URLs answer. */
  probeStatus = 200;
  #awake: Promise<TestAgent> | null = null;
  #instances = 0;

  /** Returns the instance, and starts one if there is none. */
  wake(): Promise<TestAgent> {
    return (this.#awake ??= this.#start());
  }

  async #start(): Promise<TestAgent> {
    const instance = ++this.#instances;
    const startMs = this.wallMs;
    const storage: Pick<DurableStorage, "sql" | "transactionSync"> = {
      sql: {
        exec: (query, ...bindings) => {
          assert.equal(instance, this.#instances, "an evicted instance does nothing");
          this.before(query, bindings);
          const cursor = this.storage.sql.exec(query, ...bindings);
          this.rowsRead += cursor.rowsRead;
          return cursor;
        },
        databaseSize: 0,
      },
      transactionSync: (run) => this.storage.transactionSync(run),
    };
    this.rowsRead = 0;
    createTables(storage.sql);
    const alarm = (): number | null => (this.alarm === null ? null : this.alarm - startMs);
    const platform = {
      tables: new SqlTables(storage),
      memory: { cacheBytes: 1024 * 1024, heldBytes: this.heldBytes },
      inheritedAlarm: alarm(),
      alarmWasAt: alarm,
      alarmAt: (at: number | null): void => {
        if (at !== null) this.alarm = Math.min(this.alarm ?? Infinity, startMs + at);
      },
      fetch: async ({ url }: Request): Promise<Response> =>
        new Response(String(this.probed.push(url) > 0), { status: this.probeStatus }),
    };
    const agent = await startTestAgent({
      log: new SqlLogStore(storage),
      blobs: new SqlBlobs(storage),
      platform,
      startMs,
      seed: instance,
      settings: { raft_snapshot_threshold: 32, raft_trailing_logs: 1, disable_coordinates: true, ...this.settings },
      config: { dataDir: "/sqlite" },
    });
    await agent.settle();
    return agent;
  }

  async fetch(method: string, path: string, body?: TestBody, headers = this.headers): Promise<TestReply> {
    return (await this.wake()).fetch(method, path, body, headers);
  }

  /** A write that must succeed. */
  async put(path: string, body?: TestBody): Promise<TestReply> {
    const reply = await this.fetch(path === "/v1/query" ? "POST" : "PUT", path, body);
    assert.equal(reply.status, 200, `${path}: ${reply.text}`);
    return reply;
  }

  /** A read that must succeed. */
  async get(path: string): Promise<ReturnType<TestReply["json"]>> {
    const reply = await this.fetch("GET", path);
    assert.equal(reply.status, 200, `${path}: ${reply.text}`);
    return reply.json();
  }

  /** Time passes while the instance stays. */
  async stayAwake(ms: number): Promise<void> {
    const awake = await this.wake();
    await awake.advance(ms);
    this.wallMs += ms;
    if (this.alarm === null || this.alarm > this.wallMs) return;
    this.alarm = null;
    awake.agent.timers.setAlarm();
  }

  /** The instance is gone at once. */
  evict(): void {
    this.#awake = null;
  }

  /** The instance goes idle, and then away. Each alarm within `ms` starts another for a moment. */
  async sleep(ms = 0): Promise<void> {
    const endMs = this.wallMs + ms;
    for (;;) {
      await this.stayAwake(IDLE_MS);
      this.evict();
      if (this.alarm === null || this.alarm > endMs) break;
      this.wallMs = this.alarm;
    }
    this.wallMs = Math.max(this.wallMs, endMs);
  }
}
