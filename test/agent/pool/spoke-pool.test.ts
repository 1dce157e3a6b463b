// When a spoke calls its hub and when it stops, on virtual time.
import assert from "node:assert/strict";
import { test } from "node:test";
import { poolSettings } from "../../../src/agent/pool/gossip-settings.ts";
import { encodeMessage } from "../../../src/agent/pool/spoke-messages.ts";
import { SpokePool } from "../../../src/agent/pool/spoke-pool.ts";
import { Logs } from "../../../src/agent/telemetry/logger.ts";
import type { SocketListener } from "../../../src/platform.ts";
import type { PeerClient } from "../../../src/rpc/wire/peer-calls.ts";
import { testConfig } from "../../support/agent.ts";
import { VirtualTime } from "../local/local-fixture.ts";

const HUB = "https://edge.example";

/** A spoke whose hub accepts it, with a count of its calls. */
class Setting {
  readonly time = new VirtualTime();
  calls = 0;
  /** How long the hub takes to answer a call. */
  slownessMs = 0;
  readonly sockets: SocketListener[] = [];
  readonly pool: SpokePool;

  constructor() {
    const { timers } = this.time;
    const call = async (): Promise<Uint8Array> => {
      this.calls += 1;
      if (this.slownessMs > 0) await new Promise<void>((resolve) => void timers.after(this.slownessMs, resolve));
      return new Uint8Array(0);
    };
    const retryJoin = { addresses: [HUB], intervalMs: 1000, attemptsMax: 0 };
    this.pool = new SpokePool({
      ...poolSettings(testConfig({}), "lan"),
      hubUrl: HUB,
      token: "",
      retryJoin,
      timers,
      logs: new Logs({ report: () => {}, wall: () => this.time.now() }),
      module: "agent.client",
      client: { call } as unknown as PeerClient,
      platform: { random: (length) => new Uint8Array(length) },
      webSocket: (_url, _headers, listener) => {
        this.sockets.push(listener);
        return { send: () => {}, close: () => {} };
      },
      listener: { member: () => {}, userEvent: () => {}, nameLost: () => {}, joinExhausted: () => {} },
      attached: () => {},
    });
  }

  async letIn(): Promise<void> {
    await this.time.advance(0);
    this.sockets.at(-1)?.message(encodeMessage({ type: "welcome", members: [] }));
    await this.time.advance(0);
  }
}

test("a spoke agent reconnects to a lost hub, unless it was stopped", async () => {
  for (const when of ["while it is in", "before it tries again", "while it tries again"]) {
    const setting = new Setting();
    const { pool, time } = setting;
    await pool.start();
    await setting.letIn();
    setting.sockets[0]?.closed(1006, "");
    await time.advance(1000);
    assert.deepEqual([setting.calls, setting.sockets.length], [2, 2], "it comes back");
    await setting.letIn();
    if (when !== "while it is in") setting.sockets[1]?.closed(1006, "");
    if (when === "while it tries again") {
      setting.slownessMs = 500;
      await time.advance(450);
      assert.equal(setting.calls, 3);
    }
    const { calls } = setting;
    await pool.stop();
    await time.advance(60_000);
    assert.deepEqual([setting.calls, setting.sockets.length], [calls, 2], when);
    assert.equal(time.timers.pending, 0, when);
  }
});

test("a spoke agent does not attach to a Worker from before 0.8.0", async () => {
  const { pool, time, sockets } = new Setting();
  await pool.start();
  await time.advance(0);
  const tags = { ...pool.self.tags, role: "consul", levels: "1-5" };
  sockets[0]!.message(encodeMessage({ type: "welcome", members: [{ ...pool.self, name: "worker", tags }] }));
  await time.advance(0);
  assert.equal(pool.members.length, 1);
  await time.advance(2000);
  assert.equal(sockets.length, 2, "it tries again");
  await pool.stop();
});
