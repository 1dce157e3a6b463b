// Prepares a machine for an agent, on Node, Bun and Deno: its files, and its first calls to the servers.
import { existsSync } from "node:fs";
import { chmod, mkdir, open, readdir, readFile, rename, rm, stat } from "node:fs/promises";
import { dirname, resolve } from "node:path";
import type { TLSSocket } from "node:tls";
import { JoinAddresses } from "../../../src/agent/pool/join-addresses.ts";
import { splitHostPort, withPort } from "../../../src/agent/pool/member-address.ts";
import type { Installer } from "../../../src/cli/io.ts";
import type { Peers } from "../../../src/platform.ts";
import { OperationalError } from "../../../src/types/error.ts";
import { cloudLookup } from "../cloud-lookup.ts";
import { addressesOf } from "../lookup/look-up.ts";
import { configFiles, machineInfo } from "../config/files.ts";
import { dial } from "../peers/dialler.ts";
import { readableError } from "../file-error.ts";
import { ignoreDataDir, ignoreIn } from "../storage/git-ignore.ts";
import { NodeTls } from "../tls/agent-tls.ts";
import { sentChain } from "../tls/deno-chain.ts";

/** The timeout of a TLS handshake. Each server is tried only once, so it must be enough for an overloaded machine. */
const HANDSHAKE_MS = 15_000;
const PARENT_MODE = 0o755;

/** The installer of this process. */
export const nodeInstaller = (): Installer => ({
  ...machineInfo(),
  absolute: (path) => resolve(path),
  makeDir: (path, mode) => naming(path, () => makeDir(path, mode)),
  keepOutOfGit: (dir, names) => (names === undefined ? ignoreDataDir(dir) : ignoreIn(dir, names)),
  list: (path) =>
    naming(path, () =>
      readdir(path).catch((error: NodeJS.ErrnoException) => (error.code === "ENOENT" ? [] : Promise.reject(error))),
    ),
  read: (path) => naming(path, () => readFile(path, "utf8")),
  write: (path, text, mode) => naming(path, () => write(path, text, mode)),
  remove: (path) => naming(path, () => rm(path, { force: true })),
  seed: (dataDir, seed) =>
    naming(dataDir, async () => (await import("../storage/seed-server.ts")).seedServer(dataDir, seed)),
  settingsIn: (dir) =>
    naming(dir, async () => (existsSync(dir) ? configFiles({ configPaths: [dir], configFormat: null }).sources : [])),
  openStopped: (dataDir) =>
    naming(dataDir, async () => (await import("../storage/stopped-server.ts")).openStoppedServer(dataDir)),
  async chainAt(address) {
    const anybody = { rejectUnauthorized: false, checkServerIdentity: () => undefined };
    const socket = (await dial(address, { timeoutMs: HANDSHAKE_MS }, anybody)) as TLSSocket;
    try {
      return sentChain(socket.getPeerCertificate(true)).map(({ raw }) => new Uint8Array(raw));
    } finally {
      socket.end().unref();
    }
  },
  async serversOf({ retryJoin, ports }) {
    const platform = { now: () => performance.now(), resolve: addressesOf, discover: cloudLookup };
    const addresses = new JoinAddresses({ platform, retryJoin, defaultPort: ports.server }, { info() {}, warn() {} });
    const { found, failures } = await addresses.resolve(retryJoin.addresses);
    // An entry's own port is for gossip.
    return { found: found.map((address) => withPort(splitHostPort(address).host, ports.server)), failures };
  },
  peersOf: (config) => new NodeTls(config, () => {}).peers as Peers,
});

async function naming<T>(path: string, act: () => Promise<T>): Promise<T> {
  try {
    return await act();
  } catch (error) {
    if (error instanceof OperationalError) throw error;
    const isDenied = (error as NodeJS.ErrnoException).code === "EACCES";
    const advice = isDenied ? ": run it as root, or set -config-dir and -data-dir" : "";
    throw new OperationalError("storage-failed", readableError(path, error).message + advice, { cause: error });
  }
}

/** Ignores the umask. Under a strict one, the agent's user could not enter a folder that root has made. */
async function makeDir(path: string, mode: number): Promise<void> {
  const parent = dirname(path);
  if (parent !== path && !existsSync(parent)) await makeDir(parent, PARENT_MODE);
  if ((await mkdir(path, { recursive: true, mode })) !== undefined) await chmod(path, mode);
}

async function write(path: string, text: string, mode: number): Promise<void> {
  const temporary = `${path}.tmp`;
  // The agent's user may own the directory, so root must not follow a link that it finds there.
  await rm(temporary, { force: true });
  const file = await open(temporary, "wx", mode);
  try {
    await file.chmod(mode);
    const { uid, gid } = await stat(dirname(path));
    if (process.getuid?.() === 0) await file.chown(uid, gid);
    await file.writeFile(text);
    await file.sync();
  } finally {
    await file.close();
  }
  await rename(temporary, path);
  if (process.platform === "win32") return;
  const folder = await open(dirname(path), "r");
  await folder.sync().finally(() => folder.close());
}
