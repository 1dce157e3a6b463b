// Decodes JSON bodies. This happens before rights are known, because the rights that a request needs depend on what it
// says. So a body with many values is decoded in turns, and delays nobody even if it is then refused.
import { enterpriseSuffix } from "../config/definitions/definition-decoder.ts";
import type { TurnScheduler } from "../host/long-work-turns.ts";
import { OperationalError } from "../types/error.ts";
import { decode, type Decoder } from "../util/decode-json.ts";
import { parseJsonBody, parseJsonBodyInSteps } from "../util/json.ts";
import { inSteps } from "../util/resumable.ts";
import type { Work } from "../util/interruptible-work.ts";
import { checkItems } from "./body-limits.ts";

/** A text this short is not worth counting. */
const SHORT_CHARS = 4096;

/**
 * How many values one step of decoding handles. An item of a body can be a record of dozens of fields, so a step has
 * fewer items than a turn has rows.
 */
export const stepOf = ({ rowsMax }: TurnScheduler): number => Math.ceil(rowsMax / 8);

/** True if the text may have more values than two steps handle. */
export function isLong(text: string, step: number): boolean {
  if (text.length <= SHORT_CHARS) return false;
  let left = 2 * step;
  for (const mark of ",[{")
    for (let at = text.indexOf(mark); at >= 0; at = text.indexOf(mark, at + 1)) if ((left -= 1) < 0) return true;
  return false;
}

/** Decodes a body that is not long. @param text null for an absent value. @throws as `Context.json` */
export function decodeBody<T>(decoder: Decoder<T>, text: string | null, failed: string): T {
  try {
    return decode(decoder, text === null ? undefined : parseJsonBody(text));
  } catch (error) {
    throw undecodable(error as Error, failed);
  }
}

/** Decodes a body of any length. @throws as `Context.json` */
export function* decodeLongBody<T>(decoder: Decoder<T>, text: string, failed: string, step: number): Work<T> {
  function* explained<R>(work: Work<R>): Work<R> {
    try {
      return yield* work;
    } catch (error) {
      throw undecodable(error as Error, failed);
    }
  }
  const body = yield* explained(parseJsonBodyInSteps(text, step));
  checkItems(body, text.length);
  yield step;
  return yield* explained(inSteps(() => decode(decoder, body), step));
}

const undecodable = ({ message }: Error, failed: string): OperationalError =>
  new OperationalError("invalid-request", `${failed}: ${message}${enterpriseSuffix(message)}`);
