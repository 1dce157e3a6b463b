// The data of one file, with the line of each field, and with its values from the environment marked.
import { parseHcl } from "../../../config/syntax/hcl.ts";
import { parseAnyJson, parseJson } from "../../../config/syntax/json.ts";
import { ConfigSyntaxError, depthMax, plain, type Positions } from "../../../config/syntax/raw-value.ts";
import { messageOf } from "../../../util/error-reason.ts";
import { isObject } from "../../../util/is-object.ts";
import type { FilePlace } from "../types.ts";
import { STRUCTURED } from "./file-names.ts";
import { textOfFile } from "./file-values.ts";
import { EXPORT_ADVICE, isKvExport } from "./kv-export.ts";
import type { Problems } from "./problems.ts";
import type { FoundFile } from "./walk.ts";

/** Stands for `{ from_env = "NAME" }` until a record is complete. */
export class FromEnv {
  readonly variable: string;
  readonly place: FilePlace;

  constructor(variable: string, place: FilePlace) {
    this.variable = variable;
    this.place = place;
  }
}

/** An object of a file. Its keys come from users. */
export type Data = Record<string, unknown>;

/** True for an object with fields. */
export const isData = (value: unknown): value is Data => isObject(value) && !(value instanceof FromEnv);

/** True if `key` is the object's only one. */
export const hasOnly = (data: Data, key: string): boolean => Object.hasOwn(data, key) && Object.keys(data).length === 1;

/** What a value is, for a message. It never shows the value, which may be a secret. */
function sortOf(value: unknown): string {
  if (value === null || value === undefined) return "nothing";
  if (value instanceof FromEnv) return "from_env, which gives a string";
  if (typeof value === "object") return Array.isArray(value) ? "a list" : "an object";
  return typeof value === "bigint" ? "a number" : `a ${typeof value}`;
}

/** A value of a file, with what a message needs to point at it. */
export class Spot {
  readonly value: unknown;
  readonly place: FilePlace;
  /** Such as `Routes[0].Match`. It is "" for a whole file. */
  readonly field: string;
  readonly problems: Problems;
  readonly #positions: Positions;

  constructor(
    value: unknown,
    place: FilePlace,
    field: string,
    problems: Problems,
    positions: Positions = new WeakMap(),
  ) {
    this.value = value;
    this.place = place;
    this.field = field;
    this.problems = problems;
    this.#positions = positions;
  }

  /** The spot of a field or an item. */
  at(key: string | number): Spot {
    const outer = this.value as Data;
    const value = Object.hasOwn(outer, key) ? outer[key] : undefined;
    const position = typeof key === "string" ? this.#positions.get(outer)?.get(key) : undefined;
    const line = (position ?? this.#positions.get(value as object)?.get(""))?.line ?? this.place.line;
    const field = typeof key === "number" ? `${this.field}[${key}]` : this.field ? `${this.field}.${key}` : key;
    return new Spot(value, { path: this.place.path, line }, field, this.problems, this.#positions);
  }

  /** Another value in the same place. */
  holding(value: unknown): Spot {
    const positions = this.#positions.get(this.value as object);
    if (positions && isData(value) && !this.#positions.has(value)) this.#positions.set(value, positions);
    return new Spot(value, this.place, this.field, this.problems, this.#positions);
  }

  /** The same spot, with another name in messages. */
  named(field: string): Spot {
    return new Spot(this.value, this.place, field, this.problems, this.#positions);
  }

  /** The items of a list. HCL cannot tell one block from a list of one, so any other value is its only item. */
  items(): Spot[] {
    return Array.isArray(this.value) ? this.value.map((_, index) => this.at(index)) : [this];
  }

  /** The fields of an object. */
  fields(): [key: string, spot: Spot][] {
    return Object.keys(this.value as Data).map((key) => [key, this.at(key)]);
  }

  /** Adds a problem. */
  refuse(message: string): undefined {
    this.problems.add(this.place, this.field === "" ? message : `${this.field}: ${message}`);
    return undefined;
  }

  /** Adds the problem that the value is of another sort. */
  expected(what: string): undefined {
    return this.refuse(`expected ${what}, got ${sortOf(this.value)}`);
  }
}

/** The variable that a spot names. */
export function variableAt(spot: Spot): FromEnv {
  const isName = typeof spot.value === "string" && /^[A-Za-z_]\w*$/.test(spot.value);
  if (!isName) spot.refuse("expected the name of an environment variable, such as DB_PASSWORD");
  return new FromEnv(isName ? (spot.value as string) : "", spot.place);
}

/** A copy as plain data, with a `FromEnv` for each `{ from_env }`. Data from a program may be anything. */
export function marked(spot: Spot, depth: number = 0): unknown {
  const { value } = spot;
  if (typeof value === "function" || typeof value === "symbol") return spot.expected("data");
  if (typeof value === "number" && !Number.isFinite(value)) return spot.refuse("expected a finite number");
  if (typeof value !== "object" || value === null) return value;
  // This ends the whole copy, because data that contains itself twice would take for ever.
  if (depth > depthMax + 2) throw new Error(`the data is nested deeper than ${depthMax}, or contains itself`);
  if (Array.isArray(value)) return spot.items().map((item) => marked(item, depth + 1));
  if (Object.prototype.toString.call(value) !== "[object Object]")
    return spot.refuse(`expected plain data, got a ${value.constructor.name}`);
  let fields = spot.fields();
  if (hasOnly(value as Data, "from_env")) {
    const named = spot.at("from_env");
    if (!isData(named.value) || !hasOnly(named.value, "literal")) return variableAt(named);
    fields = [["from_env", named.at("literal")]];
  }
  const copies = fields.map(([key, inner]) => [key, marked(inner, depth + 1)] as const);
  return spot.holding(Object.fromEntries(copies.filter(([, copy]) => copy !== undefined))).value;
}

/** A file's text. Null after a problem. */
export function textOf({ path, bytes }: FoundFile, problems: Problems): string | null {
  try {
    return textOfFile(bytes);
  } catch (error) {
    problems.add({ path, line: lineIn(messageOf(error)) }, messageOf(error));
    return null;
  }
}

/** The line that a parser's message names, or 0. */
export const lineIn = (message: string): number => Number(/(?:^line|\bAt) (\d+)/.exec(message)?.[1] ?? 0);

/** Parses a file of HCL or JSON. The values are not yet `marked`. Null after a problem. */
export function parsed(file: FoundFile, problems: Problems): Spot | null {
  const { path } = file;
  const isExport = isKvExport(file);
  if (isExport || !STRUCTURED.test(file.name)) {
    problems.add({ path, line: 0 }, isExport ? EXPORT_ADVICE : "expected a file whose name ends in .hcl or .json");
    return null;
  }
  const source = textOf(file, problems);
  if (source === null) return null;
  try {
    const isList = source.trimStart().startsWith("[");
    if (isList) parseAnyJson(source);
    // Only the parser of objects records lines. Of two records in one file, the last would hide the first.
    const { root, positions } = isList ? parseJson(`{"list":${source}}`) : parseHcl(source, { refuseDuplicates: true });
    return new Spot(plain(isList ? root["list"]! : root, positions), { path, line: 1 }, "", problems, positions);
  } catch (error) {
    if (!(error instanceof ConfigSyntaxError)) throw error;
    problems.add({ path, line: error.position.line }, error.message.replace(/^At \d+:(\d+)/, "column $1"));
    return null;
  }
}

/** The objects in a spot that holds one record or a list of them, `marked`. */
export function recordsAt(spot: Spot): Spot[] {
  return spot.items().flatMap((item) => {
    const record = item.holding(marked(item));
    if (!isData(record.value)) return item.expected("an object") ?? [];
    return Object.keys(record.value).length > 0 ? record : (item.refuse("is empty: expected a record") ?? []);
  });
}
