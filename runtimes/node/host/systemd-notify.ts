// Tells systemd that the agent has started, on Node, which has no Unix datagram sockets.
//
// systemd-notify can send the message, but systemd normally accepts it only from the service's main process
// (NotifyAccess=main, systemd.service(5)). So the main process starts the agent in a second process. Once that is
// ready, the main process execs systemd-notify and names the agent as the new main process.
import { spawn } from "node:child_process";
import { accessSync, constants, existsSync } from "node:fs";
import { delimiter, join } from "node:path";
import { anotherMain, takeNotifySocket } from "../../systemd-message.ts";
import { selfCommand } from "../cli/self-command.ts";

/** The environment variable that marks the second process. */
const SECOND = "PROCONSUL_SECOND_PROCESS";
const SENDER = "systemd-notify";

let isSecond = false;
/** Why systemd cannot be notified. */
let mute: string | null = null;

/**
 * Starts the agent in a second process if systemd expects a notification.
 * @returns false if the agent should run in this process
 */
export function startSecond(): boolean {
  if (process.env[SECOND] !== undefined) {
    delete process.env[SECOND];
    isSecond = true;
    process.once("disconnect", giveUp);
    return false;
  }
  const socket = takeNotifySocket();
  if (socket === "") return false;
  const sender = findSender();
  mute = anotherMain();
  if (mute !== null) return false;
  if (sender === null || process.execve === undefined) mute = `there is no ${SENDER} on the PATH`;
  else if (!socket.startsWith("@") && !existsSync(socket)) mute = `there is no socket ${socket}`;
  if (sender === null || mute !== null) return false;
  // Use a shell that exits at once: systemd cannot watch a main process whose parent is also in the service.
  const words = [...selfCommand(), ...process.argv.slice(2)];
  const shell = spawn("/bin/sh", ["-c", '"$@" &', "sh", ...words], {
    env: { ...process.env, [SECOND]: "1" },
    stdio: ["ignore", "inherit", "inherit", "ipc"],
  });
  shell.once("message", (pid) => {
    process.execve?.(sender, [SENDER, "--ready", `MAINPID=${String(pid)}`], { ...process.env, NOTIFY_SOCKET: socket });
  });
  // The agent failed to start and has printed the reason.
  shell.once("disconnect", () => process.exit(1));
  return true;
}

/** Tells systemd that the API is ready, if systemd is waiting. @returns the reason for a failure, or null */
export function tellReady(): string | null {
  if (isSecond) {
    process.off("disconnect", giveUp);
    process.send?.(process.pid);
  }
  return mute;
}

/** Ends the second process if the first dies before the agent is ready. Nothing else would ever stop the agent. */
function giveUp(): void {
  process.exit(1);
}

function findSender(): string | null {
  for (const folder of (process.env.PATH ?? "").split(delimiter)) {
    const path = join(folder, SENDER);
    try {
      accessSync(path, constants.X_OK);
      return path;
    } catch {
      // Try the next directory.
    }
  }
  return null;
}
