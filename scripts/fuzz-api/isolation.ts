// Generated input makes an agent connect to arbitrary addresses: through joins, checks, auth methods and migrations. So
// the run takes place in Linux namespaces with only a loopback interface. Unix sockets ignore network namespaces, so
// /run, which holds those of Docker and systemd, is hidden too.
import { spawnSync } from "node:child_process";
import { readdirSync, readFileSync } from "node:fs";

const INSIDE = "PROCONSUL_ISOLATED";
const SETUP = 'ip link set lo up && mount -t tmpfs none /run && exec "$@"';

/** Restarts this script in new namespaces, and returns only there. Exits if that is not possible. */
export function isolate(): void {
  if (process.platform !== "linux") refuse("this is not Linux");
  if (process.env[INSIDE] === undefined) {
    // With a PID namespace, no process outlives the script.
    const flags = [
      "--net",
      "--mount-proc",
      "--pid",
      "--kill-child",
      ...(process.getuid?.() === 0 ? [] : ["--map-root-user"]),
    ];
    // Proxy settings and credentials stay outside.
    const env = { PATH: `${process.env.PATH}:/usr/sbin`, LANG: "C.UTF-8", [INSIDE]: "1" };
    const { status, error } = spawnSync("unshare", [...flags, "sh", "-c", SETUP, "sh", ...process.argv], {
      env,
      stdio: "inherit",
    });
    if (error !== undefined) refuse(error.message);
    process.exit(status ?? 1);
  }
  const interfaces = readFileSync("/proc/net/dev", "utf8").match(/\S+(?=:)/g);
  if (interfaces?.join() !== "lo") refuse("there are interfaces other than loopback");
  if (process.pid !== 1 || readdirSync("/run").length > 0) refuse("the namespaces are not its own");
}

function refuse(why: string): never {
  console.error(`This script runs only in a network namespace of its own, made with unshare and ip: ${why}`);
  process.exit(2);
}
