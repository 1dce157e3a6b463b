// A service tells systemd that it has started, and how it is, by sending a datagram to NOTIFY_SOCKET (sd_notify(3)).
import { sendUnixDatagram } from "./unix-datagram.ts";

/**
 * Sends READY=1 if systemd expects it.
 * @param path the result of `takeNotifySocket`
 * @returns the reason for a failure; null if the message was sent or is not expected
 */
export function sendReady(path: string): string | null {
  return notify(path, "READY=1", "block");
}

/** Sets the line that `systemctl status` shows, or clears it. The log says the same, so a failure is ignored. */
export function sendStatus(path: string, line: string): void {
  notify(path, `STATUS=${line}`, "fail");
}

function notify(path: string, message: string, whenFull: "block" | "fail"): string | null {
  if (path === "") return null;
  // systemd normally ignores all but the service's main process.
  const { SYSTEMD_EXEC_PID: main } = process.env;
  if (main !== undefined && main !== String(process.pid))
    return `the unit starts process ${main}, which started this one: let it start the agent itself, without npm or a shell`;
  try {
    return sendUnixDatagram(path, Buffer.from(message), whenFull) ? null : `nothing can be sent to ${path}`;
  } catch (error) {
    return (error as Error).message;
  }
}

/** Returns NOTIFY_SOCKET ("" if unset) and removes it, so that child processes cannot notify on the agent's behalf. */
export function takeNotifySocket(): string {
  const { NOTIFY_SOCKET: path = "" } = process.env;
  delete process.env.NOTIFY_SOCKET;
  return path;
}
