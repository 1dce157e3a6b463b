// Keeps a program that we started from running on after this process has died, as by SIGKILL. A small shell, the guard,
// notices our death as the end of a pipe, and then kills the program. It has a session of its own, so it outlives a
// signal to our process group.
import { spawn } from "node:child_process";
import { procRow } from "../host/process-table.ts";
import { ifAvailable } from "../host/system-answers.ts";

/**
 * The guard reads the program's PID, and then one more line, which dismisses it. If the pipe ends instead, it kills the
 * program's group. The loop then finds the program's processes in other groups, and its orphans.
 */
const SCRIPT = `trap '' HUP INT QUIT TERM USR1 USR2
read -r first && [ -n "$first" ] || exit
read -r _ && exit
kill -9 "-$first" || kill -9 "$first"
session=\${2:-$first} mark=$1
for dir in /proc/[0-9]*; do
  read -r stat <"$dir/stat" && set -- \${stat##*) } && [ "$4" = "$session" ] || continue
  if [ -z "$mark" ] || grep -q "$mark" "$dir/environ"; then kill -9 "\${dir#/proc/}"; fi
done`;

/** The guard of one program. */
export interface ProgramGuard {
  watch(pid: number): void;
  /** Resolves when the guard has ended, and has left the program alone. */
  dismiss(): Promise<void>;
}

/**
 * An image without a shell gets no guard, and there the container's end kills the program.
 * @param mark the variable that tells the program's processes from others, if they are in our session
 */
export function startGuard(mark: string | undefined): ProgramGuard {
  const shared = mark === undefined ? [] : [mark, String(procRow(process.pid)?.session ?? "")];
  const guard = ifAvailable(() =>
    spawn("/bin/sh", ["-c", 'eval "$SCRIPT"', "proconsul-guard", ...shared], {
      env: { PATH: "/usr/bin:/bin", SCRIPT },
      detached: true,
      stdio: ["pipe", "ignore", "ignore"],
    }),
  );
  const ended = guard && new Promise((resolve) => guard.once("error", resolve).once("exit", resolve));
  const pipe = guard?.stdin?.on("error", () => {});
  return {
    watch: (pid) => void pipe?.write(`${pid}\n`),
    async dismiss() {
      if (pipe?.writable) pipe.end("\n");
      await ended;
    },
  };
}
