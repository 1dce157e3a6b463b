// What Linux tells about the processes that jobs start. Other systems tell less.
import { readdirSync, readFileSync, readlinkSync } from "node:fs";

const TICK_MS = 10;
const isLinux = process.platform === "linux";

/** The fields of proc_pid_stat(5), from the state on. */
function statusOf(pid: string): string[] {
  const text = readFileSync(`/proc/${pid}/stat`, "utf8");
  return text.slice(text.lastIndexOf(")") + 2).split(" ");
}

let countedMs = 0;

/** The CPU time of the children that have ended since the last call, with that of the processes they waited for. */
export function takeChildrenCpuMs(): number | null {
  if (!isLinux) return null;
  const [user, system] = statusOf("self").slice(13).map(Number);
  const newMs = (user! + system!) * TICK_MS - countedMs;
  countedMs += newMs;
  return newMs;
}

/** The live processes in a job's session, and those that have left it but work in its folder. */
export function processesOf(leader: number, folder: string): { pid: number; command: string }[] {
  const pids = isLinux ? readdirSync("/proc").filter((name) => /^\d+$/.test(name)) : [];
  return pids.flatMap((pid) => {
    try {
      const [state, , , session] = statusOf(pid);
      if (state === "Z") return [];
      if (Number(session) !== leader && !readlinkSync(`/proc/${pid}/cwd`).startsWith(folder)) return [];
      return { pid: Number(pid), command: readFileSync(`/proc/${pid}/cmdline`, "utf8").replaceAll("\0", " ") };
    } catch {
      // It has just ended, or belongs to another user.
      return [];
    }
  });
}
