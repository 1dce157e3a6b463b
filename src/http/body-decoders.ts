// Shared decoders for JSON request bodies. As in Consul, unknown fields are refused: ignoring a misspelt one would
// apply only part of the request. This file also lists fields that clients send but that have no effect.
import { DecodeError, type Decoder, madeOf, object, type ObjectOptions, raw, string } from "../util/decode-json.ts";
import { quote } from "../util/quote.ts";

type Dropped = NonNullable<ObjectOptions["dropped"]>;

/** Decodes an object. Fields in `dropped` are accepted and discarded. @throws DecodeError for an unknown field. */
export const record = <F extends Dropped>(fields: F, dropped: Dropped = {}): ReturnType<typeof object<F>> =>
  object(fields, { strict: true, dropped });

/** Fields that appear in replies and are ignored when a client writes the record back. */
export const indexes: Dropped = { CreateIndex: raw, ModifyIndex: raw };

/** A string that must be empty. */
const empty = (why: string): Decoder<string> =>
  madeOf({ words: [""] }, (value, path) => {
    const given = string(value, path);
    if (given === "") return "";
    throw new DecodeError(`${path} cannot be ${quote(given)}: ${why}`);
  });

/** Refuses a peer name. Without peering, the record would be mistaken for a local one. */
export const noPeer: Decoder<string> = empty("cluster peering is not supported");

/** Refuses a sameness group (a group of datacenters and partitions). */
export const noSamenessGroup: Decoder<string> = empty("sameness groups are a Consul Enterprise feature");

/** Accepts only the default namespace or partition. */
const onlyDefault: Decoder<unknown> = madeOf({ words: ["", "default"] }, (value, path) => {
  if (value === undefined || value === null || value === "" || value === "default") return "";
  throw new DecodeError(`json: unknown field ${quote(path.slice(path.lastIndexOf(".") + 1))}`);
});

/** For bodies in which Consul's clients send a namespace and a partition. */
export const tenancy: Dropped = { Namespace: onlyDefault, Partition: onlyDefault };
