// The S3 client against a real server, behind a front that fails as S3 does and that has Object Lock's rule.
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { createServer, type IncomingMessage, request, type ServerResponse } from "node:http";
import { createServer as createTlsServer } from "node:https";
import { type AddressInfo, connect, type Server } from "node:net";
import { join } from "node:path";
import { buffer } from "node:stream/consumers";
import { after, before, describe, test } from "node:test";
import { promisify } from "node:util";
import { archiveAccess } from "../../../runtimes/node/backup/open-archive.ts";
import { certificate } from "../../support/certificate.ts";
import {
  childEnvironment,
  eventually,
  type RuntimeName,
  RUNTIMES,
  startAgent,
  temporaryDir,
  toolCommand,
} from "../../support/process.ts";
import { STORAGES, unavailable } from "./storages.ts";

type Fault = "503" | "500" | "429" | "reset" | "half a reply" | "lost reply" | "changed body" | null;
const PASSING: Fault[] = ["503", "429", "reset", "500", "half a reply", "lost reply"];

const dir = temporaryDir();
const closers: (() => unknown)[] = [];
let upstream = "";
let endpoint = "";
let faultOf: (asked: IncomingMessage) => Fault = () => null;

async function front(asked: IncomingMessage, reply: ServerResponse): Promise<unknown> {
  const { method, headers } = asked;
  const refuse = (status: number, code: string) => reply.writeHead(status).end(`<Error><Code>${code}</Code></Error>`);
  const body = await buffer(asked);
  const fault = faultOf(asked);
  if (method === "PUT" && headers["content-md5"] === undefined) return refuse(400, "InvalidRequest");
  if (fault === "reset") return asked.socket.resetAndDestroy();
  if (Number(fault) > 0) return refuse(Number(fault), "SlowDown");
  if (fault === "changed body") body[0]! ^= 1;
  const path = asked.url!.replace(/^http:\/\/[^/]*/, "");
  const [answer] = (await once(request(upstream, { method, headers, path }).end(body), "response")) as [
    IncomingMessage,
  ];
  const bytes = await buffer(answer);
  if (fault === "lost reply") return asked.socket.destroy();
  reply.writeHead(answer.statusCode!, answer.headers);
  if (fault !== "half a reply" || bytes.length < 2) return reply.end(bytes);
  return reply.write(bytes.subarray(0, bytes.length >> 1), () => asked.socket.destroy());
}

const serve = (asked: IncomingMessage, reply: ServerResponse) => void front(asked, reply).catch(() => reply.destroy());

async function listen(server: Server & { closeAllConnections(): void }): Promise<number> {
  await once(server.listen(0, "127.0.0.1"), "listening");
  closers.push(() => server.close().closeAllConnections());
  return (server.address() as AddressInfo).port;
}

const inTurn = (faults: Fault[]) => () => faults.shift() ?? null;
const open = async (folder: string) =>
  (await archiveAccess(`s3://backups/${folder}?endpoint=${endpoint}`, "", process.env)).storage;

async function tool(runtime: RuntimeName, words: string[], env: Record<string, string> = {}): Promise<string> {
  const [program, ...first] = toolCommand(runtime);
  return (await promisify(execFile)(program!, [...first, ...words], { env: childEnvironment(env) })).stdout;
}

describe("backups to S3", { skip: unavailable("s3") }, () => {
  before(async () => {
    const { url, stop } = await STORAGES["s3"]!(dir.path);
    closers.push(stop);
    upstream = new URL(url).searchParams.get("endpoint")!;
    endpoint = `http://127.0.0.1:${await listen(createServer(serve))}`;
  });
  after(() => Promise.all(closers.map((close) => close())).then(dir.remove));

  test("S3 requests are retried after transient failures, and a retried create recognizes its own object", async () => {
    const storage = await open("each");
    const bytes = Uint8Array.from({ length: 100_000 }, (_, at) => at % 251);
    for (const fault of PASSING) {
      let count = 0;
      faultOf = () => (count++ % 2 === 0 ? fault : null);
      const name = `${fault}/a`;
      assert.deepEqual(
        [await storage.create(name, bytes), await storage.create(name, bytes.subarray(1))],
        [true, false],
      );
      assert.deepEqual([await storage.get(name), await storage.list!(`${fault}/`)], [bytes, ["a"]]);
      await storage.delete([name]);
      assert.equal(await storage.has(name), false);
    }
  });

  test("an S3 upload corrupted in transit is not stored, and a refused request is not retried", async () => {
    const storage = await open("checked");
    faultOf = inTurn(["changed body"]);
    await storage.set("a", Uint8Array.of(1, 2));
    assert.deepEqual(await storage.get("a"), Uint8Array.of(1, 2));
    let count = 0;
    faultOf = () => (count++, null);
    const env = { ...process.env, AWS_SECRET_ACCESS_KEY: "wrong" };
    const wrong = await archiveAccess(`s3://backups/checked?endpoint=${endpoint}`, "", env);
    await assert.rejects(wrong.storage.get("a"), /403 SignatureDoesNotMatch/);
    assert.equal(count, 1);
    faultOf = () => "503";
    await assert.rejects(storage.list!(""), /503 SlowDown/);
  });

  test("a backup is written, verified and restored while every fifth request fails", async (t) => {
    let count = 0;
    faultOf = () => (++count % 5 === 0 ? PASSING[(count / 5) % PASSING.length]! : null);
    const to = `s3://backups/flaky?endpoint=${endpoint}`;
    const old = await startAgent({
      dataDir: join(dir.path, "old"),
      config: { backup: { to, every: "100ms", verify: "off", allow_plaintext: true } },
    });
    t.after(() => old.kill());
    for (const value of ["1", "2", "3"]) {
      await old.send("PUT", "/v1/kv/a", value);
      const index = (await old.send("GET", "/v1/kv/a")).json()[0].ModifyIndex;
      const isStored = async () => (await old.send("GET", "/v1/operator/backup")).json().StoredIndex >= index;
      await eventually("the write is stored", isStored);
    }
    await old.kill();
    const agent = await startAgent();
    t.after(() => agent.kill());
    await tool("deno", ["backup", "verify", "-datacenter=dc1", to]);
    await tool("bun", ["backup", "restore", "-yes", `-http-addr=${agent.base}`, to]);
    assert.equal((await agent.send("GET", "/v1/kv/a?raw")).text, "3");
  });

  test("S3 snapshots honour an AWS profile, a proxy and AWS_CA_BUNDLE on each runtime", async (t) => {
    const agent = await startAgent();
    t.after(() => agent.kill());
    const tls = certificate();
    const tlsPort = await listen(createTlsServer(tls, serve));
    // Only the proxy knows the host of the bucket.
    const proxy = createServer(serve).on("connect", (_asked, socket) => {
      const inner = connect(tlsPort, "127.0.0.1", () => socket.write("HTTP/1.1 200 OK\r\n\r\n"));
      for (const end of [socket, inner])
        end.on("error", () => {}).on("close", () => (socket.destroy(), inner.destroy()));
      socket.pipe(inner).pipe(socket);
    });
    const via = `http://127.0.0.1:${await listen(proxy)}`;
    const AWS_CA_BUNDLE = join(dir.path, "ca.pem");
    const AWS_SHARED_CREDENTIALS_FILE = join(dir.path, "credentials");
    writeFileSync(AWS_CA_BUNDLE, tls.cert);
    writeFileSync(
      AWS_SHARED_CREDENTIALS_FILE,
      "[ops]\naws_access_key_id = test\naws_secret_access_key = test-secret\n",
    );
    const profile = { AWS_PROFILE: "ops", AWS_ACCESS_KEY_ID: "", AWS_CONFIG_FILE: join(dir.path, "none") };
    const env = { ...profile, AWS_SHARED_CREDENTIALS_FILE, AWS_CA_BUNDLE, HTTPS_PROXY: via, HTTP_PROXY: via };
    for (const [runtime, scheme] of [...RUNTIMES.map((each) => [each, "https"] as const), ["node", "http"] as const]) {
      faultOf = inTurn(["503", null, "503"]);
      const url = `s3://backups/saved/${runtime}-${scheme}?endpoint=${scheme}://svc.test`;
      await tool(runtime, ["snapshot", "save", `-http-addr=${agent.base}`, url], env);
    }
    const proxied = await archiveAccess("s3://backups/saved?endpoint=https://svc.test", "", { ...process.env, ...env });
    assert.deepEqual(await proxied.storage.list!(""), ["bun-https", "deno-https", "node-http", "node-https"]);
  });
});
