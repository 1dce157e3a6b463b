// Keeps a stream of an agent's log or metrics going while its token is rotated. The agent ends the stream when the old
// token is deleted, but by then the command's token file may hold a new one.
import { ClientError } from "../client/transport.ts";
import { type AgentConnection, tokenOf } from "./agent-address-and-token.ts";

/** Yields the chunks of a stream. If that ends, and the token has changed since it began, it opens another. */
export async function* lastingStream(
  agent: AgentConnection,
  open: () => Promise<AsyncIterable<Uint8Array> | null>,
): AsyncGenerator<Uint8Array> {
  let token = await tokenOf(agent);
  let stream = await open();
  for (;;) {
    yield* stream ?? [];
    const before = token;
    token = await tokenOf(agent);
    if (token === before) return;
    stream = await open().catch((error: unknown) => {
      // The agent cannot be reached, so the stream is over.
      if (error instanceof ClientError && error.status === 0) return null;
      throw error;
    });
  }
}
