// The progress and the limits of a command's transfers, on a virtual clock.
import assert from "node:assert/strict";
import { test } from "node:test";
import type { Sent } from "../../src/cli/io.ts";
import { showProgress } from "../../src/cli/progress.ts";
import { during, PayloadTransfer } from "../../src/cli/transfer.ts";
import { Transport } from "../../src/client/transport.ts";
import { never, type Responder } from "../client/fake-agent.ts";
import { FakeIo } from "./fake-io.ts";

const STEP_MS = 250;
const MINUTE_MS = 60_000;

class TerminalIo extends FakeIo {
  line = "";
  sent: Sent = { bytes: 0, isConfirmed: true };
  readonly ticks = new Set<() => void>();
  readonly statusLine = (text: string): void => void (this.line = text);
  readonly followUpload = async () => async () => this.sent;

  every(_: number, tick: () => void): () => void {
    this.ticks.add(tick);
    return () => this.ticks.delete(tick);
  }

  async pass(ms: number, stepMs = STEP_MS, each = (): void => {}): Promise<void> {
    for (let passed = 0; passed < ms; passed += stepMs) {
      each();
      await new Promise((resolve) => setImmediate(resolve));
      this.advance(stepMs);
      for (const tick of this.ticks) tick();
    }
    await new Promise((resolve) => setImmediate(resolve));
  }
}

/** Starts a transfer whose agent answers pings with `ping`. `outcome` is set once it has ended. */
function start(ping: Responder, totalBytes: number | undefined, work: (transfer: PayloadTransfer) => Promise<unknown>) {
  const io = new TerminalIo([], ping);
  const transport = new Transport({ address: "agent.test:8500", fetch: io.fetch, silenceMs: Infinity });
  const run = { io, outcome: "" };
  void during(new PayloadTransfer(io, transport, "Moving", totalBytes), work).then(
    () => (run.outcome = "done"),
    (error: Error) => (run.outcome = error.message),
  );
  return run;
}

function download(ping: Responder) {
  let source!: ReadableStreamDefaultController<Uint8Array>;
  const body = new ReadableStream<Uint8Array>({ start: (given) => void (source = given) });
  return Object.assign(
    start(ping, undefined, (transfer) => transfer.receive(body).pipeTo(new WritableStream())),
    { source },
  );
}

const upload = (size: number) => start(never, size, (transfer) => transfer.send(size, () => new Promise(() => {})));

test("progress appears after a second, has the recent rate and the time left, and is erased", async () => {
  const io = new TerminalIo([]);
  let bytes = 0;
  const stop = showProgress(io, () => ({ label: "Moving", bytes, totalBytes: 10e6 }));
  await io.pass(750, STEP_MS, () => (bytes += 10_000));
  assert.equal(io.line, "");
  await io.pass(49_250, STEP_MS, () => (bytes += 10_000));
  assert.equal(io.line, "Moving: 2.0 MB of 10.0 MB (20%), 40 kB/s, 3 min 20 s left");
  await io.pass(11_000);
  assert.equal(io.line, "Moving: 2.0 MB of 10.0 MB (20%), 0 B/s");
  stop();
  assert.deepEqual([io.line, io.ticks.size], ["", 0]);
});

test("a download that moves may take an hour", async () => {
  const run = download(never);
  await run.io.pass(60 * MINUTE_MS, 2000, () => run.source.enqueue(new Uint8Array(4000)));
  run.source.close();
  await run.io.pass(STEP_MS);
  assert.deepEqual([run.outcome, run.io.line, run.io.agent.lines], ["done", "", []]);
});

test("a download from a silent agent ends after a minute, and names the agent", async () => {
  const run = download(never);
  run.source.enqueue(new Uint8Array(5000));
  await run.io.pass(59_000);
  assert.equal(run.outcome, "");
  await run.io.pass(1000);
  assert.deepEqual(
    [run.outcome, run.io.line],
    ["the agent at agent.test:8500 has not answered for 60 s, after 5 kB", ""],
  );
});

test("an agent that answers pings gets 15 minutes, also if it does not know their route", async () => {
  const run = download(() => ({ status: 404 }));
  await run.io.pass(14 * MINUTE_MS, 1000);
  assert.deepEqual([run.outcome, run.io.line], ["", "Moving: waiting for the agent: 14 min 0 s"]);
  await run.io.pass(MINUTE_MS, 1000);
  assert.match(run.outcome, /^the agent at agent.test:8500 runs, but the transfer has not moved for 15 min/);
});

test("neither a suspended command nor a slow reader of its output counts as the agent's silence", async () => {
  const suspended = download(never);
  await suspended.io.pass(60 * MINUTE_MS, 60 * MINUTE_MS);
  const body = new Blob(["x"]).stream();
  const held = start(never, undefined, (transfer) =>
    transfer
      .receive(body)
      .getReader()
      .read()
      .then(() => new Promise(() => {})),
  );
  await held.io.pass(20 * MINUTE_MS, 2000);
  assert.deepEqual([suspended.outcome, held.outcome, held.io.line], ["", "", ""]);
});

test("an upload shows no share that nobody has confirmed, and never 100%", async () => {
  const { io } = upload(1e6);
  io.sent = { bytes: 500_000, isConfirmed: false };
  await io.pass(2000);
  assert.match(io.line, /^Moving: at most 500 kB of 1.0 MB, \d+ B\/s$/);
  io.sent = { bytes: 1e6, isConfirmed: true };
  await io.pass(5500);
  assert.equal(io.line, "Moving: waiting for the agent: 5 s");
});

test("a stalled upload gets time for what buffers may hold, and its error says that it may have happened", async () => {
  const run = upload(1e6);
  run.io.sent = { bytes: 160_000, isConfirmed: true };
  await run.io.pass(69_000);
  assert.equal(run.outcome, "");
  await run.io.pass(2000);
  assert.match(
    run.outcome,
    /^the agent at agent.test:8500 has not answered for 70 s, after 160 kB; the write may have/,
  );
});
