// Derives the form of a stored record from its list of fields (util/catalog-fields.ts).
import { assert } from "../util/assert.ts";
import type { FieldList } from "../util/catalog-fields.ts";
import { bool, type Decoder, int, partsOf, raw, string } from "../util/decode-json.ts";
import { anyMap, flag, type Validator, integer, list, map, nullable, record, text } from "../util/shape-check.ts";

/** Returns the form of the records that these decoders make. Unlike them, it requires every field. */
export function formOf<T extends object>(fields: FieldList<T>): Validator<T> {
  const forms = Object.entries<Decoder<unknown>>(fields).map(([name, field]) => [name, fieldForm(field)]);
  return record<T>(Object.fromEntries(forms));
}

function fieldForm(decoder: Decoder<unknown>): Validator<never> {
  if (decoder === string) return text;
  if (decoder === int) return integer;
  if (decoder === bool) return flag;
  const parts = partsOf(decoder);
  if ("list" in parts) return list(fieldForm(parts.list));
  if ("map" in parts) return parts.map === raw ? anyMap : map(fieldForm(parts.map));
  if ("fields" in parts) return formOf<object>(parts.fields);
  assert("isNullable" in parts, "a stored field has a decoder without a form");
  return nullable(fieldForm(parts.like));
}
