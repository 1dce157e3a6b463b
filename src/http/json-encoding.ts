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
}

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
  const [plain, indented] = [twin(false), twin(true)];
  return (pretty) => (pretty ? indented : plain);
}

/** Encodes the value as JSON without reshaping it. */
export const asIs: (pretty: boolean) => Encoding<unknown> = jsonEncoding<unknown>("json", stringifyJson);
