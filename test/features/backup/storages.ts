// Real storage servers on loopback or in a network namespace, and the `backup` command as a process.
import { execFile, spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { createServer, type Server } from "node:http";
import { join } from "node:path";
import { buffer } from "node:stream/consumers";
import { pathToFileURL } from "node:url";
import { signedHeaders } from "../../../runtimes/cloud/signature-v4.ts";
import { archiveAccess } from "../../../runtimes/node/backup/open-archive.ts";
import { eventually, HUNG_MS } from "../../support/eventually.ts";
import { freePorts } from "../../support/ports.ts";
import { childEnvironment } from "../../support/process.ts";
import { LOOPBACK, type Place } from "../../system/clusters/group.ts";

export interface Storage {
  readonly url: string;
  stop(): Promise<unknown>;
}

const KEYS = { accessKeyId: "test", secretAccessKey: "test-secret" };

// Agents and commands inherit these, so they never use the credentials of this machine or its cloud.
for (const name of Object.keys(process.env)) if (/^(?:AWS|R2|PROCONSUL_BACKUP)_/.test(name)) delete process.env[name];
Object.assign(process.env, {
  AWS_EC2_METADATA_DISABLED: "true",
  AWS_REGION: "us-east-1",
  AWS_ACCESS_KEY_ID: KEYS.accessKeyId,
  AWS_SECRET_ACCESS_KEY: KEYS.secretAccessKey,
  R2_ACCESS_KEY_ID: KEYS.accessKeyId,
  R2_SECRET_ACCESS_KEY: KEYS.secretAccessKey,
});

/** Each starts a storage that keeps its data in the given directory. */
export const STORAGES: Record<string, (dir: string, place?: Place) => Promise<Storage>> = {
  file: async (dir) => ({ url: pathToFileURL(join(dir, "the archive")).href, stop: async () => {} }),
  redis,
  s3,
  http,
};

/** Says why a storage cannot be started here, or returns false. */
export function unavailable(kind: string): string | false {
  const program = { redis: "redis-server", s3: "weed" }[kind];
  return program !== undefined && spawnSync("which", [program]).status !== 0 && `${program} is not installed`;
}

/** Runs `backup` with these words. Returns its exit code and output, as "0: …". */
export function backupCommand(
  [program, ...first]: readonly string[],
  words: readonly string[],
  input = "",
): Promise<string> {
  return new Promise((resolve) => {
    const options = { env: childEnvironment(), timeout: HUNG_MS };
    execFile(program!, [...first, "backup", ...words], options, (error, out, err) =>
      resolve(`${error === null ? 0 : error.code}: ${out}${err}`),
    ).stdin?.end(input);
  });
}

async function redis(dir: string, { address, enter } = LOOPBACK): Promise<Storage> {
  const [port] = await freePorts(1);
  const words = ["--bind", address, "--port", `${port}`, "--requirepass", "p@ss%", "--appendonly", "yes"];
  return launch(enter, "redis-server", words, dir, `redis://:p%40ss%@${address}:${port}/2/consul`);
}

/** SeaweedFS, which checks signatures. */
async function s3(dir: string, { address, enter } = LOOPBACK): Promise<Storage> {
  const flags = ["s3", "master", "volume", "filer"].flatMap((part) => [`-${part}.port`, `-${part}.port.grpc`]);
  const ports = await freePorts(flags.length);
  const credentials = [{ accessKey: KEYS.accessKeyId, secretKey: KEYS.secretAccessKey }];
  writeFileSync(
    join(dir, "s3.json"),
    JSON.stringify({ identities: [{ name: "test", credentials, actions: ["Admin"] }] }),
  );
  const words = [
    ...`server -dir=. -ip=${address} -ip.bind=${address} -master.telemetry=false -master.volumeSizeLimitMB=64`.split(
      " ",
    ),
    ..."-volume.max=32 -s3 -s3.config=s3.json -s3.port.iceberg=0".split(" "),
    ...flags.map((flag, at) => `${flag}=${ports[at]}`),
  ];
  const url = new URL(`http://${address}:${ports[0]}/backups`);
  return launch(enter, "weed", words, dir, `s3://backups/consul?endpoint=${url.origin}`, async () => {
    const request = { method: "PUT", url, bodyHash: "UNSIGNED-PAYLOAD", region: "us-east-1", atMs: Date.now() };
    await (await fetch(url, { method: "PUT", headers: await signedHeaders(KEYS, request) })).text();
  });
}

async function launch(
  enter: readonly string[],
  program: string,
  words: string[],
  cwd: string,
  url: string,
  prepare = async () => {},
): Promise<Storage> {
  const [first, ...rest] = [...enter, program, ...words];
  const child = spawn(first!, rest, { cwd, env: { ...process.env, TMPDIR: cwd }, stdio: "ignore" });
  const exited = once(child, "exit");
  const stop = () => (child.kill("SIGKILL"), exited);
  process.once("exit", stop);
  const { storage } = await archiveAccess(url, "", process.env);
  const isReady = () =>
    prepare()
      .then(() => storage.set("ready", new Uint8Array(1)))
      .then(
        () => true,
        () => false,
      );
  await eventually(`${program} takes writes`, isReady).catch((error) => stop().then(() => Promise.reject(error)));
  return { url, stop };
}

/** A web server with a password and without conditional writes. */
export function webServer(): Server {
  const objects = new Map<string, Buffer>();
  return createServer(async (request, response) => {
    const { method, url = "", headers } = request;
    const body = await buffer(request).catch(() => null);
    if (body === null || headers.authorization !== `Basic ${btoa("user:p@ss")}`) return response.writeHead(401).end();
    if (headers["if-none-match"] !== undefined) return response.writeHead(501).end();
    if (method === "PUT") objects.set(url, body);
    const isFound = method === "DELETE" ? objects.delete(url) : objects.has(url);
    return response.writeHead(isFound ? 200 : 404).end(method === "GET" ? objects.get(url) : undefined);
  });
}

async function http(dir: string, { address, enter } = LOOPBACK): Promise<Storage> {
  const [port] = await freePorts(1);
  const url = `http://user:p%40ss@${address}:${port}/consul`;
  const child = join(import.meta.dirname, "web-server-child.ts");
  if (enter.length > 0) return launch(enter, process.execPath, [child, address, `${port}`], dir, url);
  const server = webServer();
  await once(server.listen(port, address), "listening");
  return { url, stop: async () => server.close().closeAllConnections() };
}
