// Refuses the calls to and from other machines, for a server that must keep to loopback. The ports stay open, so that
// an agent that tries to join is told why it cannot.
import type { Agent } from "../../../src/agent/agent.ts";
import { isOnLoopback, LOOPBACK_ONLY } from "../../../src/agent/keys/loopback-only.ts";
import type { Peers } from "../../../src/platform.ts";
import { encodeError } from "../../../src/rpc/wire/envelope.ts";
import { OperationalError } from "../../../src/types/error.ts";
import { isLoopback } from "../../../src/util/ip-address.ts";
import type { PeerHandle } from "../../peer-call-limits.ts";

/** Both directions of one server's calls. */
export class LoopbackFence {
  /** A reload may clear it. */
  isUp = true;

  /** Fences outgoing calls. An agent on loopback may gossip about anybody, and the leader would call that one. */
  outgoing(peers: Peers): Peers {
    return {
      call: (address, ...rest) =>
        this.isUp && !isOnLoopback(address)
          ? Promise.reject(new OperationalError("unreachable", `${address}: ${LOOPBACK_ONLY}`))
          : peers.call(address, ...rest),
      connectionFor: (call) => peers.connectionFor?.(call) ?? null,
    };
  }

  /** Fences incoming calls. */
  incoming(handle: PeerHandle, agent: () => Agent | undefined): PeerHandle {
    return (path, bytes, from, ...rest) => {
      if (!this.isUp || isLoopback(from)) return handle(path, bytes, from, ...rest);
      agent()?.encryption.refusals.note(from, LOOPBACK_ONLY);
      return Promise.resolve(encodeError(new OperationalError("refused", LOOPBACK_ONLY)));
    };
  }
}
