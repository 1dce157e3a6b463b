// Builds requests for compact streams, and collects their messages.
import assert from "node:assert/strict";
import { eventually } from "../support/eventually.ts";

export interface Message {
  Event: string;
  ID: string;
  Of?: string;
  Status?: number;
  Reason?: string;
  LastContact?: number;
  Filtered?: boolean;
  Changes?: { Op: string; Key: string; Value?: { Value?: string } }[];
}

export const compactPath = (names: readonly string[], more = ""): string =>
  `/v1/watch?compact${names.map((name) => `&of=${encodeURIComponent(name)}`).join("")}${more}`;

export const keyNames = (count: number, stem = "k"): string[] =>
  Array.from({ length: count }, (_, at) => `kv/${stem}${at}`);

export const shown = ({ Event, Of, Status, Changes = [] }: Message): string =>
  [Event, Of, Status, ...Changes.map(({ Op, Value }) => (Value?.Value ? atob(Value.Value.slice(0, 12)) : Op))]
    .filter(Boolean)
    .join(" ");

/** Reads a stream as fast as it can. */
export class CompactReader {
  readonly messages: Message[] = [];
  hasEnded = false;
  readonly #reader: ReadableStreamDefaultReader<Uint8Array>;

  constructor({ status, body }: { status: number; body: unknown }) {
    assert.equal(status, 200, String(body));
    this.#reader = (body as ReadableStream<Uint8Array>).getReader();
    void this.#read().catch(() => {});
  }

  async #read(): Promise<void> {
    const decoder = new TextDecoder();
    for (let text = "", next; !(next = await this.#reader.read()).done;) {
      const blocks = (text + decoder.decode(next.value, { stream: true })).split("\n\n");
      text = blocks.pop()!;
      for (const block of blocks) this.messages.push(JSON.parse(block.slice(block.indexOf("data: ") + 6)));
    }
    this.hasEnded = true;
  }

  /** Removes the messages so far, and shows them sorted. */
  drain(): string[] {
    return this.messages.splice(0).map(shown).sort();
  }

  /** Waits for this many messages, and removes all so far. It leaves out the stream's own `progress`. */
  async take(count: number): Promise<Message[]> {
    const isNews = ({ Event, Of }: Message): boolean => Of !== undefined || Event !== "progress";
    await eventually(
      () => `${count} messages, after ${this.messages.length}`,
      () => this.hasEnded || this.messages.filter(isNews).length >= count,
    );
    return this.messages.splice(0).filter(isNews);
  }

  async news(count: number): Promise<string[]> {
    return (await this.take(count)).map(shown).sort();
  }

  close(): Promise<void> {
    return this.#reader.cancel().catch(() => {});
  }
}
