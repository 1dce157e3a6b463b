// The CLI's I/O, using the `node:*` modules available on Node, Bun and Deno.
import { spawn } from "node:child_process";
import { createWriteStream, fsyncSync } from "node:fs";
import { mkdir, open, readdir, readFile, realpath, rename, rm, stat, writeFile } from "node:fs/promises";
import { dirname, join } from "node:path";
import { pipeline } from "node:stream/promises";
import type { ConnectionIo, ConnectionSettings } from "../../../src/cli/agent-address-and-token.ts";
import { resolveConnection } from "../../../src/cli/agent-address-and-token.ts";
import { systemClock } from "../../../src/client/clock.ts";
import type { ClientOptions } from "../../../src/client/app-client.ts";
import { nativeHash } from "../../../src/util/native-hash.ts";
import { checkedFetch, cliFetch, followUpload } from "./fetch.ts";
import { readableError } from "../file-error.ts";
import type { CliIo, CliSignal, FileInfo, VersionInfo } from "../../../src/cli/io.ts";
import { drain, exitWith, outputs } from "./command-output.ts";
import { hasStatusLine, keepOutOfData, lineEnded, setInterruptNote, setStatusLine } from "./status-line.ts";
import { ifAvailable } from "../host/system-answers.ts";

const SIGNALS: readonly CliSignal[] = ["SIGINT", "SIGTERM", "SIGHUP"];

/** @param args the arguments after the program name */
export function nodeCliIo(args: readonly string[], version: VersionInfo, runAgent: CliIo["runAgent"]): CliIo {
  // Loaded on first use, since few commands hash.
  nativeHash.sha256 ??= () => process.getBuiltinModule("node:crypto").createHash("sha256");
  const { stdout, stderr } = outputs();
  return {
    ...connectionIo(),
    args,
    version,
    stdout: (chunk) => stdout.write(chunk),
    stderr: (text) => stderr.write(text),
    endWithReader: () => void stdout.closed.then(() => exitWith(0)),
    isTerminal: (stream) => process[stream].isTTY === true,
    terminalColumns: () => (process.stdout.isTTY ? process.stdout.columns || 80 : undefined),
    statusLine: hasStatusLine() ? setStatusLine : undefined,
    printsData: keepOutOfData,
    interruptNote: hasStatusLine() ? setInterruptNote : undefined,
    drain,
    followUpload,
    stdin: readStdin,
    async prompt(question, isEnough) {
      if (!process.stdin.isTTY) return null;
      return isEnough ? (await import("./pasted-lines.ts")).askPasted(question, isEnough) : askLine(question);
    },
    confirm,
    writeFile: writeWhole,
    keepOutOfGit: async (path) => (await import("../storage/git-ignore.ts")).ignoreFile(path),
    makeDir: (path) => readable(path, async () => void (await mkdir(path, { recursive: true }))),
    realPath: (path) => readable(path, () => realpath(path)),
    importModule: async (path) => (await import("./import-module.ts")).importModule(path),
    storage: async (url) => (await import("./snapshot-storage.ts")).snapshotStorage(url),
    archive: async (url, keyFile, keyLines) =>
      (await import("../backup/open-archive.ts")).archiveAccess(url, keyFile, process.env, keyLines),
    spawn: async (words, options) => new (await import("./process-tree.ts")).ProcessTree(words, options),
    supervisor: async () => (await import("./supervisor.ts")).supervisor,
    programs: async () => (await import("./other-programs.ts")).otherPrograms,
    serve: async (port, handle) => (await import("./ui-command-server.ts")).serveLocally(port, handle),
    browse,
    ownPackage: async () => (await import("./own-package.ts")).ownPackage(),
    isInWorkspace: async (dir) => (await import("./workspace.ts")).isInWorkspace(dir),
    installer: async () => (await import("./init-installer.ts")).nodeInstaller(),
    machine: async () => (await import("../config/files.ts")).machineInfo(),
    random: (length) => crypto.getRandomValues(new Uint8Array(length)),
    now: () => performance.now(),
    wall: () => Date.now(),
    sleep: systemClock.sleep,
    every(ms, tick) {
      const timer = setInterval(tick, ms).unref();
      return () => clearInterval(timer);
    },
    onSignal(listener, others = []) {
      const offs = [...new Set([...SIGNALS, ...(process.platform === "win32" ? [] : others)])].map((signal) => {
        const heard = (): void => listener(signal);
        process.on(signal, heard);
        return () => process.off(signal, heard);
      });
      return () => {
        for (const off of offs) off();
      };
    },
    async checkCertificates(config) {
      const { Certificates } = await import("../tls/certificate-holder.ts");
      const { certificateWarnings } = await import("../tls/certificate-self-test.ts");
      return certificateWarnings(new Certificates(config).state);
    },
    checkRefusal: async (spec) => (await import("../checks/system-checks.ts")).checkRefusal(spec),
    memoryAgent: async (datacenter) => (await import("../../testing/memory-agent.ts")).startMemoryAgent(datacenter),
    runAgent,
  };
}

/**
 * Returns options for `createClient` that reach the agent as the command line does: from `settings`, then from the
 * `CONSUL_*` variables in `env`. TLS settings apply if the address starts with `https://`, or if
 * `CONSUL_HTTP_SSL` is true. Files are read once.
 *
 * ```ts
 * import { createClient } from "proconsul/client";
 * import { loadClientOptions } from "proconsul/node"; // or "proconsul/bun", "proconsul/deno"
 *
 * const client = createClient(await loadClientOptions({ address: "https://127.0.0.1:8501", caFile: "ca.pem" }));
 * ```
 * @throws Error if an address, file or variable is invalid.
 */
export function loadClientOptions(
  settings: ConnectionSettings = {},
  env: ConnectionIo["env"] = process.env,
): Promise<ClientOptions> {
  return resolveConnection({ ...connectionIo(), env }, settings);
}

function connectionIo(): ConnectionIo {
  return {
    env: process.env,
    readFile: (path) => readable(path, () => readFile(path)),
    listDir: (path) => readable(path, async () => (await readdir(path)).sort()),
    stat: fileInfo,
    // The built-in `fetch` blocks some ports and times out after five minutes of silence.
    fetch: cliFetch({}),
    transport: checkedFetch,
  };
}

async function readStdin(): Promise<Uint8Array> {
  const chunks: Uint8Array[] = [];
  for await (const chunk of process.stdin) chunks.push(chunk as Uint8Array);
  return new Uint8Array(Buffer.concat(chunks));
}

async function askLine(question: string): Promise<string> {
  outputs().stderr.write(`${question} `);
  let typed = "";
  for await (const chunk of process.stdin) if ((typed += String(chunk)).includes("\n")) break;
  lineEnded();
  return typed;
}

async function confirm(question: string): Promise<boolean> {
  const typed = await askLine(`${question} [y/N]`);
  if (!process.stdin.isTTY) outputs().stderr.write("\n");
  return /^y(?:es)?\s*(?:\n|$)/i.test(typed);
}

/** Rethrows a system error with a readable message. */
async function readable<T>(path: string, act: () => Promise<T>): Promise<T> {
  try {
    return await act();
  } catch (error) {
    throw readableError(path, error);
  }
}

async function writeWhole(path: string, content: Uint8Array | ReadableStream<Uint8Array>, mode = 0o666): Promise<void> {
  const temporary = join(dirname(path), `.${process.pid}-${Date.now()}.tmp`);
  let sourceError: unknown;
  async function* source(stream: ReadableStream<Uint8Array>): AsyncGenerator<Uint8Array> {
    const reader = stream.getReader();
    try {
      for (;;) {
        const { done, value } = await reader.read().catch((error: unknown) => {
          throw (sourceError = error);
        });
        if (done) return;
        yield value;
      }
    } finally {
      reader.cancel().catch(() => {});
    }
  }
  try {
    await readable(path, async () => {
      if (content instanceof Uint8Array) await writeFile(temporary, content, { mode });
      else await pipeline(source(content), createWriteStream(temporary, { mode }));
      const file = await open(temporary, "r+");
      // Under Yarn's Plug'n'Play, a file handle has no `sync`.
      fsyncSync(file.fd);
      await file.close();
      await rename(temporary, path);
    });
  } catch (error) {
    // This fails too if the folder cannot be used, and its error would show the path.
    await rm(temporary, { force: true }).catch(() => {});
    // A failure of the stream is not the file's.
    throw sourceError ?? error;
  }
}

async function fileInfo(path: string): Promise<FileInfo | null> {
  try {
    const found = await stat(path);
    const isDirectory = found.isDirectory();
    return { isDirectory, size: found.size, ...(!isDirectory && !found.isFile() && { isSpecial: true }) };
  } catch {
    return null;
  }
}

function browse(url: string): void {
  const usual = process.platform === "darwin" ? "open" : process.platform === "win32" ? "explorer" : "xdg-open";
  // The command has printed the address, so a missing browser is not an error.
  ifAvailable(() =>
    spawn(process.env.BROWSER || usual, [url], { stdio: "ignore", detached: true })
      .on("error", () => {})
      .unref(),
  );
}
