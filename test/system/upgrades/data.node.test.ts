// This version must load all of a data directory from 0.1.0.
import assert from "node:assert/strict";
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { test } from "node:test";
import { brotliDecompressSync } from "node:zlib";
import { launchAgent, RUNTIMES } from "../../support/process.ts";
import { ASKED, RECORDED_CONFIG, RECORDING, type Recording } from "./data.ts";

const recording = JSON.parse(brotliDecompressSync(readFileSync(RECORDING)).toString()) as Recording;

for (const runtime of RUNTIMES)
  test(`on ${runtime}, data from 0.1.0 opens intact`, async () => {
    const dir = mkdtempSync(join(tmpdir(), "proconsul-recorded-"));
    const dataDir = join(dir, "data");
    for (const [name, content] of Object.entries(recording.files)) {
      mkdirSync(dirname(join(dataDir, name)), { recursive: true });
      writeFileSync(join(dataDir, name), Buffer.from(content, "base64"));
    }
    try {
      const agent = await launchAgent({ runtime, dataDir, config: RECORDED_CONFIG });
      try {
        await agent.ready();
        for (const path of ASKED) assert.equal((await agent.send("GET", path)).text, recording.answers[path], path);
        assert.equal((await agent.send("PUT", "/v1/kv/next", "x")).text, "true");
        assert.equal((await agent.send("DELETE", "/v1/kv/next")).text, "true");
        assert.notEqual(await agent.terminate(), null, agent.log());
      } finally {
        await agent.kill();
      }
    } finally {
      rmSync(dir, { recursive: true });
    }
  });
