// Calls between agents on Deno, which use Node's code. `Deno.serve` has no TCP keep-alive, and Deno's `fetch` would
// send calls to the environment's proxy.
import { dial } from "../node/peers/dialler.ts";
import { dialledPeers } from "../node/peers.ts";
import type { StreamPeers } from "../peer-streams.ts";

export { listenPeers } from "../node/peers.ts";

/** Creates this runtime's transport for calls to other agents. */
export const httpPeers = (): StreamPeers => dialledPeers(dial);
