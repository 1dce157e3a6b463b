// Describes the fields that a filter can select, by Consul's names. A field's kind determines which operators apply and
// how literals are parsed. go-bexpr derives the same information from Go types.

import { quote } from "../util/quote.ts";
import type { MatchOperator } from "./expression.ts";

/** The fields of a record or of an object within it. Fields that are not listed cannot be selected. */
export type FieldSet = ReadonlyMap<string, FilterField>;

/** `bits` is the width of an integer, which a literal must fit. A field that is absent has its kind's zero value. */
export type FilterField =
  | { kind: "string" }
  | { kind: "bool" }
  | { kind: "int"; bits: number }
  | { kind: "uint"; bits: number }
  | { kind: "list"; item: FilterField }
  | { kind: "map"; value: FilterField }
  | { kind: "object"; fields: FieldSet };

export const string: FilterField = { kind: "string" };
export const bool: FilterField = { kind: "bool" };
export const int: FilterField = { kind: "int", bits: 64 };

export function uint(bits: number): FilterField {
  return { kind: "uint", bits };
}

export function list(item: FilterField): FilterField {
  return { kind: "list", item };
}

/** A map with user-defined keys. */
export function map(value: FilterField): FilterField {
  return { kind: "map", value };
}

export function object(fields: FieldSet | Readonly<Record<string, FilterField>>): FilterField {
  return { kind: "object", fields: fields instanceof Map ? fields : new Map(Object.entries(fields)) };
}

export function fieldSet(fields: Readonly<Record<string, FilterField>>): FieldSet {
  return new Map(Object.entries(fields));
}

/** A literal, converted to the type of the field that it is compared with. */
export type Literal = string | boolean | number | bigint;

/** True for scalar kinds. Only lists of scalars can be searched with `in`. */
function isPrimitive(field: FilterField): boolean {
  return field.kind !== "list" && field.kind !== "map" && field.kind !== "object";
}

/** Returns the operators that apply to a field. */
export function operatorsOf(field: FilterField): readonly MatchOperator[] {
  switch (field.kind) {
    case "string":
      return ["Equal", "Not Equal", "In", "Not In", "Matches", "Not Matches"];
    case "bool":
    case "int":
    case "uint":
      return ["Equal", "Not Equal"];
    case "list":
      return isPrimitive(field.item) ? ["In", "Not In", "Is Empty", "Is Not Empty"] : ["Is Empty", "Is Not Empty"];
    case "map":
      return ["Is Empty", "Is Not Empty", "In", "Not In"];
    case "object":
      return [];
  }
}

/** Follows one part of a selector. Lists are transparent: `Checks.Status` selects a field of each item. */
export function subfieldOf(field: FilterField, name: string): FilterField | undefined {
  switch (field.kind) {
    case "object":
      return field.fields.get(name);
    case "map":
      return field.value;
    case "list":
      return isPrimitive(field.item) ? undefined : subfieldOf(field.item, name);
    default:
      return undefined;
  }
}

/** Converts a literal to the field's type. @throws Error with the message of Go's strconv. */
export function coerce(raw: string, field: FilterField): Literal {
  switch (field.kind) {
    case "bool":
      return parseBool(raw);
    case "int":
      return parseInteger(raw, field.bits, true);
    case "uint":
      return parseInteger(raw, field.bits, false);
    case "list":
      return coerce(raw, field.item);
    default:
      return raw;
  }
}

const trueTexts = new Set(["1", "t", "T", "TRUE", "true", "True"]);
const falseTexts = new Set(["0", "f", "F", "FALSE", "false", "False"]);

function parseBool(raw: string): boolean {
  if (trueTexts.has(raw)) return true;
  if (falseTexts.has(raw)) return false;
  throw new Error(`strconv.ParseBool: parsing ${quote(raw)}: invalid syntax`);
}

/** A decimal integer, or one with a Go base prefix. Underscores may separate digits. */
const integerForm =
  /^(?:0[xX](?:_?[0-9a-fA-F])+|0[bB](?:_?[01])+|0[oO](?:_?[0-7])+|0(?:_?[0-7])+|0|[1-9](?:_?[0-9])*)$/;

function parseInteger(raw: string, bits: number, signed: boolean): number | bigint {
  const name = signed ? "strconv.ParseInt" : "strconv.ParseUint";
  const sign = signed ? /^[+-]/.exec(raw) : null;
  const digits = sign === null ? raw : raw.slice(1);
  // Bound the work: leading zeros aside, no 64-bit number has this many digits in any base.
  if (!integerForm.test(digits) || digits.length > 512) {
    throw new Error(`${name}: parsing ${quote(raw)}: invalid syntax`);
  }
  const plain = digits.replaceAll("_", "").replace(/^0(?=[0-7])/, "0o");
  const size = BigInt(plain);
  const value = sign?.[0] === "-" ? -size : size;
  const least = signed ? -(1n << BigInt(bits - 1)) : 0n;
  const most = (1n << BigInt(signed ? bits - 1 : bits)) - 1n;
  if (value < least || value > most) throw new Error(`${name}: parsing ${quote(raw)}: value out of range`);
  const number = Number(value);
  return Number.isSafeInteger(number) ? number : value;
}
