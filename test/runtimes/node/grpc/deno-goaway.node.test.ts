// An agent on Deno outlives the GOAWAY frames of its HTTP/2 peers.
import assert from "node:assert/strict";
import { once } from "node:events";
import { constants, createServer } from "node:http2";
import { type AddressInfo, connect } from "node:net";
import { test, type TestContext } from "node:test";
import { connect as connectTls } from "node:tls";
import { eventually, startAgent, temporaryDir } from "../../../support/process.ts";
import { testAuthority } from "../../../support/test-authority.ts";
import { freePorts } from "../../../support/ports.ts";

// glibc then overwrites memory when it is freed, so any later use of it crashes at once, and not only by chance.
Object.assign(process.env, { GLIBC_TUNABLES: "glibc.malloc.tcache_count=0", MALLOC_PERTURB_: "165" });

const CODES = [constants.NGHTTP2_NO_ERROR, constants.NGHTTP2_INTERNAL_ERROR];
const PREFACE = Buffer.from("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n");
const SETTINGS = Uint8Array.of(0, 0, 0, 4, 0, 0, 0, 0, 0);
const goaway = (code: number) => Uint8Array.of(0, 0, 8, 7, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, code);
const ignore = (): void => {};

async function start(t: TestContext) {
  const dir = temporaryDir();
  t.after(dir.remove);
  const authority = await testAuthority(dir.path);
  const { files } = await authority.issue("server.dc1.consul");
  const [https, grpc] = await freePorts(2);
  const agent = await startAgent({
    runtime: "deno",
    config: { tls: { https: files } },
    args: [`-https-port=${https}`, `-grpc-port=${grpc}`],
  });
  t.after(() => agent.terminate());
  const dial = {
    HTTPS: () => connectTls({ host: "127.0.0.1", port: https!, ca: authority.pem, ALPNProtocols: ["h2"] }),
    gRPC: () => connect(grpc!, "127.0.0.1"),
  };
  return { agent, dial };
}

for (const port of ["HTTPS", "gRPC"] as const)
  test(`an agent on Deno keeps running when a client of its ${port} port sends GOAWAY`, async (t) => {
    const { agent, dial } = await start(t);
    for (const code of CODES) {
      // Node's own client stops reading after its GOAWAY, and would not see the connection close.
      const socket = dial[port]().on("error", ignore).resume();
      t.after(() => socket.destroy());
      socket.write(Buffer.concat([PREFACE, SETTINGS, goaway(code)]));
      await eventually("the agent closes the connection", () => socket.closed);
      assert.equal((await agent.send("GET", "/v1/status/leader")).status, 200);
    }
  });

test("an agent on Deno keeps running when the target of a gRPC check answers with GOAWAY", async (t) => {
  const { agent } = await start(t);
  const target = createServer().on("sessionError", ignore).listen(0, "127.0.0.1");
  t.after(() => target.close());
  target.on("stream", (stream) => stream.on("error", ignore).session!.goaway(constants.NGHTTP2_INTERNAL_ERROR));
  await once(target, "listening");
  const GRPC = `127.0.0.1:${(target.address() as AddressInfo).port}`;
  await agent.send("PUT", "/v1/agent/check/register", { Name: "c", GRPC, Interval: "1s", Status: "passing" });
  const status = async () => (await agent.send("GET", "/v1/agent/checks")).json().c.Status;
  await eventually("the check fails", async () => (await status()) === "critical");
});
