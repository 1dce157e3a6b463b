// Builds the rows of a watch's messages in steps, so that a long list does not hold the thread.
import { soon } from "../../host/inline-or-in-turns.ts";
import { turnsOf } from "../../host/long-work-turns.ts";
import type { Rest } from "../../rpc/answer.ts";
import { failsIfGone, onAbort } from "../../rpc/request.ts";
import type { Work } from "../../util/interruptible-work.ts";
import { PART_CHARS } from "./feed.ts";
import type { Context } from "../handler-context.ts";

const NAME = "encoding a watch";
/** Encoding this many characters takes about as long as an ordinary row. */
export const CHARS_A_ROW = 1024;

/** Does a watch's work now if it is short, or else in turns. It fails if the watch ends. */
export const worked = <T>({ agent, token }: Context, work: Work<T>, signal: AbortSignal): T | Promise<T> =>
  failsIfGone(soon(turnsOf(agent.timers), work, { token, name: NAME, onGone: onAbort(signal) }), onAbort(signal));

/** The texts of the items, until they have `charsMax` characters. */
export function* textsOf<T>(
  items: Iterator<T>,
  textOf: (item: T) => string,
  charsMax: number = Infinity,
): Work<string[]> {
  const texts: string[] = [];
  for (let chars = 0; chars < charsMax;) {
    const next = items.next();
    if (next.done === true) break;
    const text = textOf(next.value);
    texts.push(text);
    chars += text.length;
    yield 1 + text.length / CHARS_A_ROW;
  }
  return texts;
}

/**
 * The rows of a state, each batch made when the reader has taken the one before.
 * @param itemsOf turns a page of the rest into items.
 */
export async function* batches<T>(
  { agent, token }: Context,
  signal: AbortSignal,
  first: Iterable<T>,
  textOf: (item: T) => string,
  rest?: Rest,
  itemsOf: (page: readonly unknown[]) => Iterable<T> = (page) => page as T[],
): AsyncGenerator<readonly string[]> {
  const onGone = onAbort(signal);
  const turns = turnsOf(agent.timers);
  const owner = { token, name: NAME, onGone };
  let isFirst = true;
  try {
    for (let items = first[Symbol.iterator](); ; isFirst = false) {
      const work = textsOf(items, textOf, PART_CHARS);
      const texts = await failsIfGone(isFirst ? soon(turns, work, owner) : turns.run(work, owner), onGone);
      if (texts.length > 0) yield texts;
      if (texts.reduce((chars, text) => chars + text.length, 0) >= PART_CHARS) continue;
      const page = (await failsIfGone(rest?.next(), onGone)) ?? [];
      if (page.length === 0) return;
      items = itemsOf(page)[Symbol.iterator]();
    }
  } finally {
    rest?.close();
  }
}
