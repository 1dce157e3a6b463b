// Calls to any member of the LAN pool. A client agent has no server port, so the call travels inside a query on the
// pool's path, like a keyring operation. The gossip key and `verify_gossip` protect it.
import type { Peers } from "../../platform.ts";
import { FORWARD_PATH } from "../../rpc/forward/forward-request.ts";
import type { PeerDispatcher } from "../../rpc/wire/peer-calls.ts";
import { OperationalError } from "../../types/error.ts";
import { concat } from "../../util/bytes.ts";
import { openAnswer, openQuery, queryHead, sealAnswer } from "../pool/datacenter-label.ts";
import { LAN_PATH } from "../pool/lan-pool.ts";
import type { Encryption } from "./encryption.ts";

/** The first byte of a call and of its reply. A query of the keyring is an encoded value, and never starts so. */
const MARK = 0xc1;
const marked = (bytes: Uint8Array): Uint8Array => concat([Uint8Array.of(MARK), bytes]);

/** A transport for forwarded requests whose addresses are gossip addresses. */
export const memberPeers = (encryption: Encryption, datacenter: string): Peers => ({
  async call(address, _path, body, timeoutMs) {
    const query = concat([queryHead({ kind: "lan", datacenter }), marked(body)]);
    const reply = openAnswer(await encryption.sealed.call(address, LAN_PATH, query, timeoutMs));
    if (reply?.[0] !== MARK)
      throw new OperationalError("unsupported", "what listens there takes no calls of members", {
        subcode: "no-member-calls",
      });
    return reply.subarray(1);
  },
});

/** Returns a handler that passes calls from `memberPeers` to `dispatcher`. It returns null for any other call. */
export function memberHandler(
  dispatcher: PeerDispatcher,
  datacenter: string,
): (path: string, bytes: Uint8Array, from: string) => Promise<Uint8Array> | null {
  const scope = { kind: "lan", datacenter } as const;
  return (path, bytes, from) => {
    const query = path === LAN_PATH ? openQuery(bytes, scope) : null;
    if (query?.[0] !== MARK || typeof query === "string") return null;
    return dispatcher.handle(FORWARD_PATH, query.subarray(1), from).then((reply) => sealAnswer(marked(reply)));
  };
}
