// Preloaded into a server's process (`--import`) to inject the faults listed in a file: a slow disk, a full disk or a
// wrong wall clock. As on real machines, the monotonic clock is unaffected.
import fs from "node:fs";

/** The JSON content of the file named by `SICKNESS_FILE`. If the file is missing, there are no faults. */
export interface Sickness {
  /** How much longer each sync of a file takes. */
  syncDelayMs?: number;
  /** No sync ends while this is set. */
  syncHangs?: boolean;
  /** Writes fail with ENOSPC. */
  isFull?: boolean;
  wallOffsetMs?: number;
}

/** The variable that names the file. */
export const SICKNESS_FILE = "SICKNESS_FILE";
/** How often the file is polled. */
export const LOOK_MS = 50;

const path = process.env[SICKNESS_FILE];
if (path !== undefined) infect(path);

function infect(file: string): void {
  let sickness: Sickness = {};
  setInterval(() => {
    try {
      sickness = JSON.parse(fs.readFileSync(file, "utf8")) as Sickness;
    } catch {
      sickness = {};
    }
  }, LOOK_MS).unref();

  const { fdatasync, fsync, write, writeSync } = fs;
  const later = (sync: typeof fs.fsync): typeof fs.fsync =>
    Object.assign(
      (fd: number, done: fs.NoParamCallback) => {
        const attempt = (): void => (sickness.syncHangs === true ? void setTimeout(attempt, LOOK_MS) : sync(fd, done));
        setTimeout(attempt, sickness.syncDelayMs ?? 0);
      },
      { __promisify__: sync.__promisify__ },
    );
  const noSpace = (): NodeJS.ErrnoException =>
    Object.assign(new Error("ENOSPC: no space left on device, write"), { code: "ENOSPC", syscall: "write" });
  fs.fdatasync = later(fdatasync);
  fs.fsync = later(fsync);
  /** Overwrites need no new space, as on most file systems. Neither do stdout and stderr. */
  const takesSpace = (fd: number, args: readonly unknown[]): boolean => {
    const [, , length, position] = args as [unknown, unknown, number, number];
    if (fd <= 2) return false;
    // The log may end in a hole, which has no blocks yet.
    const { size, blocks } = fs.fstatSync(fd);
    return !(typeof position === "number" && position + length <= Math.min(size, 512 * blocks));
  };
  fs.writeSync = ((fd: number, ...args: unknown[]): number => {
    if (sickness.isFull === true && takesSpace(fd, args)) throw noSpace();
    return Reflect.apply(writeSync, fs, [fd, ...args]) as number;
  }) as typeof fs.writeSync;
  fs.write = ((fd: number, ...args: unknown[]): void => {
    if (sickness.isFull !== true || !takesSpace(fd, args)) return void Reflect.apply(write, fs, [fd, ...args]);
    const done = args.at(-1) as (error: Error) => void;
    queueMicrotask(() => done(noSpace()));
  }) as unknown as typeof fs.write;

  const wall = Date.now.bind(Date);
  Date.now = () => wall() + (sickness.wallOffsetMs ?? 0);
}
