// Calls between agents on Deno, which use Node's code. `Deno.serve` has no TCP keep-alive, and Deno's `fetch` would
// send calls to the environment's proxy.
export { httpPeers, listenPeers } from "../node/peers.ts";
