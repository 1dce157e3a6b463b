// Binds a server to a Unix socket, with the owner and mode of `unix_sockets`.
import { execFileSync } from "node:child_process";
import { chmodSync, chownSync, existsSync, lstatSync, rmSync } from "node:fs";
import { connect, type Server } from "node:net";
import { dirname } from "node:path";
import { OperationalError } from "../../../src/types/error.ts";

/** A socket file. An empty owner or mode means the process's default. */
export interface UnixSocket {
  readonly path: string;
  readonly user: string;
  readonly group: string;
  /** In octal. */
  readonly mode: string;
}

/** The room in `sun_path`. Some runtimes silently shorten a longer path. */
const PATH_BYTES_MAX = process.platform === "linux" ? 107 : 103;
const UNCHANGED = -1;

/** Starts listening. Closing the server removes the file. @throws OperationalError that says what to do. */
export async function bindUnix(server: Server, { path, user, group, mode }: UnixSocket): Promise<void> {
  try {
    if (Buffer.byteLength(path) > PATH_BYTES_MAX) throw new Error(`choose a path of at most ${PATH_BYTES_MAX} bytes`);
    if (!existsSync(dirname(path))) throw new Error(`create the directory ${dirname(path)} first`);
    const uid = idOf("user", user);
    const gid = idOf("group", group);
    await removeStale(path);
    // Nobody else may connect before the owner and the mode are set.
    const umask = process.umask(0o077);
    try {
      await new Promise<void>((resolve, reject) => server.on("error", reject).listen({ path }, resolve));
    } finally {
      process.umask(umask);
    }
    if (uid !== UNCHANGED || gid !== UNCHANGED) chownSync(path, uid, gid);
    chmodSync(path, mode === "" ? 0o777 & ~umask : Number.parseInt(mode, 8));
  } catch (error) {
    if (server.listening) server.close();
    throw new OperationalError("unreachable", `listen unix://${path}: ${(error as Error).message}`, { cause: error });
  }
}

/** Removes the socket that a killed process left behind, and nothing else. */
async function removeStale(path: string): Promise<void> {
  const found = lstatSync(path, { throwIfNoEntry: false });
  if (found === undefined) return;
  if (!found.isSocket()) throw new Error("the file exists and is not a socket; remove it or choose another path");
  const probe = connect({ path });
  const failure = await new Promise<NodeJS.ErrnoException | null>((resolve) => {
    probe.on("error", resolve).once("connect", () => resolve(null));
  });
  probe.destroy();
  if (failure === null) throw new Error("the socket is in use; stop the other process or choose another path");
  if (failure.code !== "ECONNREFUSED" && failure.code !== "ENOENT") throw failure;
  rmSync(path, { force: true });
}

/** Looks up a name with the system's tools, because the runtimes have no function for it. */
function idOf(kind: "user" | "group", name: string): number {
  if (name === "") return UNCHANGED;
  if (/^\d+$/.test(name)) return Number(name);
  const run = (program: string, ...args: string[]): string =>
    execFileSync(program, [...args, "--", name], { encoding: "utf8", stdio: "pipe" });
  try {
    return Number(kind === "user" ? run("id", "-u") : run("getent", "group").split(":")[2]);
  } catch (error) {
    throw new Error(`unix_sockets.${kind}: cannot find "${name}"; correct the name or use a numeric ID`, {
      cause: error,
    });
  }
}
