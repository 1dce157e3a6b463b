// The gateway listener (`ports.gateway`) on Node, Bun and Deno, for datacenters that reach this one at a single
// address. Calls are HTTP POSTs, and the token is checked before the body is read. If the agent has no certificate, a
// proxy in front must terminate TLS and pass on the `Authorization` header.
import type { IncomingMessage, ServerResponse } from "node:http";
import type { RunningAgent } from "../../../src/index.ts";
import {
  type CallListenerOptions,
  callServer,
  openCallListener,
  type PeerListener,
  refuseCall,
  serveCall,
} from "./listener.ts";

const IDLE_MS = 120_000;
const BODY_MS = 15 * 60_000;

/** Resolves to the agent's gateway once the agent has started. */
export type GatewayHandle = () => Promise<RunningAgent["gateway"]>;

/** Starts the listener. @throws OperationalError with the address if it cannot be bound. */
export async function listenGateway(getGateway: GatewayHandle, options: CallListenerOptions): Promise<PeerListener> {
  const server = callServer(
    options,
    { idleMs: IDLE_MS, bodyMs: BODY_MS },
    (message, response) => void serve(getGateway, message, response),
  );
  return openCallListener(server, options);
}

async function serve(getGateway: GatewayHandle, message: IncomingMessage, response: ServerResponse): Promise<void> {
  try {
    if (message.method !== "POST") return refuseCall(response, 405);
    const path = message.url ?? "";
    const gateway = await getGateway();
    const from = message.socket.remoteAddress ?? "";
    const refusal = gateway.refusal(path, message.headers.authorization ?? null, from);
    if (refusal !== null) return refuseCall(response, refusal);
    await serveCall((_path, body) => gateway.handle(path, body, from), message, response);
  } catch {
    response.destroy();
  }
}
