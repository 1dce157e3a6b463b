// An encoding turns a read's value into a reply. Its `form` identifies everything besides the value that affects the
// bytes, so a reply can be cached with the value and shared by all requests for that form.
import { stringifyJson } from "../util/json.ts";
import { jsonReply, reply, type Reply } from "./reply.ts";

export interface Encoding<R> {
  readonly form: string;
  /** The field of the value that can be a long list. It must be the first array in the JSON. */
  readonly list?: string;
  /** Builds the reply. It must include `headers` (index, leader, last contact, consistency) unchanged. */
  encode(value: R, headers: readonly string[]): Reply;
  /** What `encode` writes as JSON, for a value that is too large to encode at once (`large-value.ts`). */
  parts?(this: void, value: R): unknown;
  /** True if the value is too large for one turn, and not by its count of rows. It is then sent in `parts`. */
  isHuge?(this: void, value: R): boolean;
}

/** Shapes one record of a value. For a large value, that is put off until the record is written. */
export type Shaped = <T>(record: T, shape: (record: T) => unknown) => unknown;

const now: Shaped = (record, shape) => shape(record);
const later: Shaped = (record, shape) => () => shape(record);

/**
 * Builds a compact and an indented JSON encoding, selected by `pretty`. If `isMissing` returns true, the reply is an
 * empty 404, as in Consul's KV and coordinate routes.
 */
export function jsonEncoding<R>(
  form: string,
  encode: (value: R, pretty: boolean) => string,
  isMissing: (value: R) => boolean = () => false,
): (pretty: boolean) => Encoding<R> {
  const twin = (pretty: boolean): Encoding<R> => ({
    form: pretty ? `${form}-pretty` : form,
    encode: (value, headers) =>
      isMissing(value) ? reply(404, headers, null) : jsonReply(encode(value, pretty), headers),
  });
  const plain = twin(false);
  const indented = twin(true);
  return (pretty) => (pretty ? indented : plain);
}

/** Like `jsonEncoding`, for a value that can be large although it is no list, or that can have large rows. */
export function shapeEncoding<R>(
  form: string,
  shape: (value: R, shaped: Shaped) => unknown,
  isMissing?: (value: R) => boolean,
): (pretty: boolean) => Encoding<R> {
  const whole = jsonEncoding<R>(form, (value, pretty) => stringifyJson(shape(value, now), pretty), isMissing);
  const parts = (value: R): unknown => shape(value, later);
  const plain = { ...whole(false), parts };
  const indented = { ...whole(true), parts };
  return (pretty) => (pretty ? indented : plain);
}

/** Encodes the value as JSON without reshaping it. */
export const asIs: (pretty: boolean) => Encoding<unknown> = shapeEncoding<unknown>("json", (value) => value);
