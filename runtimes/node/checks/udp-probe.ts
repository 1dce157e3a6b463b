// A UDP check sends an empty datagram. As in Consul, it passes on a reply and also on silence. It fails on an error,
// such as ICMP's "port unreachable".
import { once } from "node:events";
import type { CheckOutcome } from "../../../src/check/alias.ts";
import { splitAddress } from "../../../src/check/probe-outcome.ts";
import type { CheckSpec } from "../../../src/check/spec.ts";
import { dialReason } from "../sockets/dial-error.ts";
import { sendDatagram, withUdpSocket } from "../sockets/udp-socket.ts";
import { stallAwareTimeout } from "./stall-aware-timeout.ts";
import { portNamed } from "./service-ports.ts";

/** Runs the check once. */
export async function probeUdp(
  { address, timeoutMs }: CheckSpec & { kind: "udp" },
  signal: AbortSignal,
): Promise<CheckOutcome> {
  const failed = (why: string): CheckOutcome => ({ status: "critical", output: `dial udp ${address}: ${why}` });
  const target = splitAddress(address, (name) => portNamed(name, "udp"));
  if (typeof target === "string") return failed(target);
  const timeout = new AbortController();
  const cancelTimeout = stallAwareTimeout(timeoutMs, () => timeout.abort());
  let isConnected = false;
  try {
    await withUdpSocket(target, AbortSignal.any([signal, timeout.signal]), (socket) => {
      isConnected = true;
      return Promise.all([once(socket, "message"), sendDatagram(socket, new Uint8Array(0))]);
    });
  } catch (error) {
    if (!timeout.signal.aborted) return failed(dialReason(error as Error));
    if (!isConnected) return failed("i/o timeout");
  } finally {
    cancelTimeout();
  }
  return { status: "passing", output: `UDP connect ${address}: Success` };
}
