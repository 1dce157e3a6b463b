// Reads the keys below a prefix as they arrive, so that a command never holds a large tree in memory.
import { parseJson } from "../client/json.ts";
import { decodeEntry, type WireKeyValue } from "../client/kv/wire.ts";
import { type ClientError, segments, type Transport } from "../client/transport.ts";
import type { KeyValue } from "../client/types.ts";
import { CliError, type Invocation } from "./command.ts";
import { errorText } from "./error-text.ts";
import { PayloadTransfer } from "./transfer.ts";

const FORBIDDEN = 403;
const NOT_FOUND = 404;

/**
 * Yields the entries in order, some at a time.
 * @param ifHidden thrown before the first entry, if ACLs hide any
 * @throws ClientError, or CliError if the answer is incomplete
 */
export async function* readTree(call: Invocation, prefix: string, ifHidden?: Error): AsyncGenerator<KeyValue[]> {
  const { transport } = await call.client();
  call.io.printsData?.();
  const transfer = new PayloadTransfer(call.io, transport, "Reading keys");
  try {
    yield* entriesOf(call, transport, transfer, prefix, ifHidden);
  } finally {
    transfer.end();
  }
}

async function* entriesOf(
  call: Invocation,
  transport: Transport,
  transfer: PayloadTransfer,
  prefix: string,
  ifHidden: Error | undefined,
): AsyncGenerator<KeyValue[]> {
  const response = await transfer
    .ask((signal) =>
      transport.send({
        method: "GET",
        path: `kv/${segments(prefix)}`,
        query: { recurse: true },
        options: { ...call.reads, signal },
      }),
    )
    .catch((error: ClientError) => {
      // An agent's 404 without a body means that no key has this prefix.
      if (error.status !== NOT_FOUND || error.isStranger || error.body !== "") throw error;
    });
  if (!response) {
    if (ifHidden && (await isDenied(call, transport, prefix))) throw ifHidden;
    return;
  }
  if (ifHidden && response.headers.get("X-Consul-Results-Filtered-By-ACLs") === "true") {
    response.body?.cancel().catch(() => {});
    throw ifHidden;
  }
  const reader = transfer.receive(response.body ?? new Blob([]).stream()).getReader();
  const decoder = new TextDecoder();
  const list = new ListParser<WireKeyValue>();
  try {
    for (let read = await reader.read(); !read.done; read = await reader.read()) {
      const entries = list.add(decoder.decode(read.value, { stream: true }));
      if (entries.length > 0) yield entries.map(decodeEntry);
      // Otherwise the output would pile up in memory behind a slow reader.
      await call.io.drain?.();
    }
    const entries = list.end();
    if (entries.length > 0) yield entries.map(decodeEntry);
  } catch (error) {
    reader.cancel().catch(() => {});
    throw new CliError(
      `Error! The agent's answer is cut off or damaged (${errorText(error)}). The output is incomplete: run the command again.`,
      { cause: error },
    );
  }
}

/**
 * Whether ACLs may be the reason why a prefix seems to have no keys. A listing without a token does not say that it was
 * filtered, so this also reads a single key, and sees whether that is refused.
 */
async function isDenied({ reads }: Invocation, transport: Transport, prefix: string): Promise<boolean> {
  try {
    const tree = await transport.read(`kv/${segments(prefix)}`, reads, { keys: true }, []);
    if (tree.filteredByAcls) return true;
    await transport.read(`kv/${segments(prefix || "-")}`, reads, {}, []);
    return false;
  } catch (error) {
    if ((error as ClientError).status === FORBIDDEN) return true;
    throw error;
  }
}

/** Parses a JSON array that arrives in pieces. */
class ListParser<T> {
  /** An opening bracket, and the text since the last comma between two items. */
  #rest = "";
  #depth = 0;
  #isInString = false;
  #isEscaped = false;

  /** Returns the items that are now known to be complete. @throws SyntaxError */
  add(piece: string): T[] {
    const comma = this.#lastComma(piece);
    if (comma < 0) {
      this.#rest += piece;
      return [];
    }
    const items = parseJson(`${this.#rest}${piece.slice(0, comma)}]`) as T[];
    this.#rest = `[${piece.slice(comma + 1)}`;
    return items;
  }

  /** Returns the last items. @throws SyntaxError if the array is not closed. */
  end(): T[] {
    const items = parseJson(this.#rest);
    if (!Array.isArray(items)) throw new SyntaxError("it is not a list");
    return items as T[];
  }

  #lastComma(piece: string): number {
    let comma = -1;
    for (let at = 0; at < piece.length; at++) {
      const char = piece[at];
      if (this.#isEscaped) this.#isEscaped = false;
      else if (char === '"') this.#isInString = !this.#isInString;
      else if (this.#isInString) this.#isEscaped = char === "\\";
      else if (char === "[" || char === "{") this.#depth++;
      else if (char === "]" || char === "}") this.#depth--;
      else if (char === "," && this.#depth === 1) comma = at;
    }
    return comma;
  }
}
