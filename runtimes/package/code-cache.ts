// Keeps compiled code in the user's cache folder. Whoever can write there can run code as the agent, so nobody else
// may be able to. Any failure only means a slower start.
import type * as Fs from "node:fs";

/**
 * How many entries are kept for the agent. Commands have as many of their own, so they never push the agent's out. One
 * takes about 4 MB, or 13 MB on Bun.
 */
const ENTRIES_MAX = 8;
const AGENT_PREFIX = "code-";
const COMMAND_PREFIX = "command-";
const CHECKSUM_BYTES = 4;
const WRITABLE_BY_OTHERS = 0o022;
const STICKY = 0o1000;

const fs = (): typeof Fs => process.getBuiltinModule("node:fs");
const dirname = (path: string): string => process.getBuiltinModule("node:path").dirname(path);
const crc32 = (data: string | Uint8Array): number => process.getBuiltinModule("node:zlib").crc32(data);

/** Where the compiled code of this file belongs. Null if there is no safe place. @param command null for the agent */
export function cachePath(
  file: string,
  source: Uint8Array,
  env: NodeJS.ProcessEnv = process.env,
  command: string | null = null,
): string | null {
  // The modes of files say nothing on Windows.
  if (env.NODE_DISABLE_COMPILE_CACHE || process.platform === "win32") return null;
  const base = env.CACHE_DIRECTORY?.split(":")[0] || env.XDG_CACHE_HOME || (env.HOME && `${env.HOME}/.cache`);
  if (!base?.startsWith("/")) return null;
  try {
    const folder = privateFolder(`${base}/proconsul`, 2);
    // Other flags need other code, and a development agent runs other functions.
    const use = [
      file,
      command,
      process.versions,
      process.arch,
      process.execArgv,
      env.NODE_OPTIONS,
      process.argv.includes("-dev"),
    ];
    const prefix = command === null ? AGENT_PREFIX : COMMAND_PREFIX;
    // V8 checks only the source's length, so the name has its checksum.
    return folder && `${folder}/${prefix}${crc32(source)}-${crc32(JSON.stringify(use))}`;
  } catch {
    return null;
  }
}

/** The real path of a folder that no other user can change, or null. @param missingMax how many levels it may create */
function privateFolder(path: string, missingMax: number): string | null {
  if (!fs().existsSync(path)) {
    // Under `sudo`, the home may be somebody else's, and must get no folder that belongs to root.
    if (missingMax === 0 || privateFolder(dirname(path), missingMax - 1) === null) return null;
    fs().mkdirSync(path, { recursive: true, mode: 0o700 });
  }
  const real = fs().realpathSync(path);
  for (let at = real; ; at = dirname(at)) {
    const { uid, mode } = fs().lstatSync(at);
    if (uid !== process.geteuid?.() && (uid !== 0 || at === real)) return null;
    // In a sticky folder such as /tmp, others can add files, but not replace ours.
    if (mode & WRITABLE_BY_OTHERS && (!(mode & STICKY) || at === real)) return null;
    if (at === "/") return real;
  }
}

/** Undefined if the entry is missing or damaged. V8 would run damaged code. */
export function readCache(path: string): Uint8Array | undefined {
  try {
    const bytes = fs().readFileSync(path);
    const code = bytes.subarray(0, -CHECKSUM_BYTES);
    return code.length > 0 && crc32(code) === bytes.readUInt32LE(code.length) ? code : undefined;
  } catch {
    return undefined;
  }
}

/** Writes an entry if it can. The checksum makes a torn or concurrent write harmless. */
export function writeCache(path: string, compile: () => Uint8Array): void {
  try {
    makeRoom(path);
    // First, so that a read-only or full disk costs no time.
    fs().writeFileSync(path, "\n", { mode: 0o600 });
    const code = compile();
    const bytes = Buffer.concat([code], code.length + CHECKSUM_BYTES);
    bytes.writeUInt32LE(crc32(code), code.length);
    fs().writeFileSync(path, bytes);
  } catch {
    // The next start tries again.
  }
}

/** Removes the oldest entries of its kind, if this one is new. @throws Error of the file system */
export function makeRoom(path: string): void {
  if (fs().existsSync(path)) return;
  const folder = dirname(path);
  const prefix = path.startsWith(`${folder}/${COMMAND_PREFIX}`) ? COMMAND_PREFIX : AGENT_PREFIX;
  const names = fs().readdirSync(folder);
  const entries = names.filter((name) => name.startsWith(prefix)).map((name) => `${folder}/${name}`);
  entries.sort((a, b) => fs().lstatSync(b).mtimeMs - fs().lstatSync(a).mtimeMs);
  for (const old of entries.slice(ENTRIES_MAX - 1)) fs().rmSync(old, { recursive: true, force: true });
}
