// Parses Proconsul's change stream (docs/watching.md), which uses server-sent events.
import { parseJson } from "../json.ts";
import { RESUMED_MS } from "../retries-and-timeouts.ts";
import { type ReadPiece, unpacked } from "./frames.ts";

/** One message of a stream. */
export interface StreamMessage {
  Event: "state" | "change" | "progress" | "compacted" | "failed" | "end";
  ID: string;
  /** In a stream of several watches, the one that it belongs to. */
  Of?: string;
  Index?: number | bigint;
  Part?: number;
  More?: boolean;
  Changes?: { Op: "put" | "delete"; Key: string; Value?: unknown }[];
  /** Milliseconds since the follower last heard from the leader. */
  LastContact?: number;
  /** Whether ACLs have left out rows. It holds until the next state, or the next message that has it. */
  Filtered?: boolean;
  Status?: number;
  Reason?: string;
}

/** The message for a stream whose body is complete, as when its agent stops. */
export const ENDED = "the stream has ended";

/** Returns a function to call at each such end. It says whether to resume without a pause or an error. */
export function quietResumes(now: () => number): () => boolean {
  let endedAt = -Infinity;
  return () => {
    const lastAt = endedAt;
    endedAt = now();
    return endedAt - lastAt >= RESUMED_MS;
  };
}

/** Parses the stream into messages. A keep-alive comment yields an empty message. */
export async function* messagesOf(read: ReadPiece): AsyncGenerator<Partial<StreamMessage>, void, undefined> {
  const decoder = new TextDecoder();
  let text = "";
  let last = "";
  for await (const bytes of unpacked(read)) {
    const piece = decoder.decode(bytes, { stream: true });
    // A large message has many pieces. Search only the new one, so that the text is scanned once.
    const isEnd = (last + piece).includes("\n\n");
    text += piece;
    last = piece.slice(-1) || last;
    if (!isEnd) continue;
    const blocks = text.split("\n\n");
    text = blocks.pop() as string;
    for (const block of blocks) {
      const data = /^data: (.*)$/m.exec(block)?.[1];
      const message: Partial<StreamMessage & { Code: string }> = data ? (parseJson(data) as StreamMessage) : {};
      // An agent that stops is no error, so this counts as the end of the body.
      if (message.Event === "end" && message.Code === "shutting-down") return;
      yield message;
    }
  }
}
