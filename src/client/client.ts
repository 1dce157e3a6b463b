// The full client. It adds the operator APIs to the client in `app-client.ts`.
import { type AdminAreas, adminAreas } from "./admin-areas.ts";
import { type Client as EdgeClient, type ClientOptions, createClient as createEdgeClient } from "./app-client.ts";
import type { TokenSource } from "./transport.ts";

/** The `Client` of `proconsul/client`, with one more member for each operator API. */
export interface Client extends Omit<EdgeClient, keyof AdminAreas>, AdminAreas {}

/** Creates a client. This sends no requests and starts no background work. */
export function createClient(options: ClientOptions<TokenSource> = {}): Client {
  const client = createEdgeClient(options);
  return { ...client, ...adminAreas(client.transport) };
}
