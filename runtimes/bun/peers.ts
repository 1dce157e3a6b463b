// Calls between agents on Bun, which use Node's code. `Bun.serve` has no TCP keep-alive, and Bun's `fetch` would send
// calls to the environment's proxy.
export { httpPeers, listenPeers } from "../node/peers.ts";
