// Cuts a large resource into pieces, so that it can be encoded in turns. Encoded pieces only need to be joined, because
// protobuf merges the fields of a message that come more than once:
// https://protobuf.dev/programming-guides/encoding/#last-one-wins
import type { DescField, DescMessage, Registry } from "@bufbuild/protobuf";
import { utf8 } from "../../../../util/bytes.ts";
import type { Work } from "../../../../util/interruptible-work.ts";

/** The most values in a piece. */
const PIECE_VALUES_MAX = 512;
/** This many characters of a text count as one value. */
const VALUE_CHARS = 256;
/** Encoding a piece takes about as long as handling this many rows. */
const PIECE_ROWS = 64;
/** Copying this many bytes takes about as long as handling a row. */
const ROW_BYTES = 16_384;
const JSON_MIB_MAX = 32;

type Entry = readonly [key: string, value: unknown];
/** A field with a length, or fields that are encoded already. */
type Part = readonly [number: number, value: Uint8Array] | Uint8Array;

/** Counts the JSON values in `value`, nested ones included. The count stops soon after `most`. */
function weightOf(value: unknown, most: number = PIECE_VALUES_MAX): number {
  if (typeof value === "string") return 1 + value.length / VALUE_CHARS;
  if (typeof value !== "object" || value === null) return 1;
  let weight = 1;
  for (const inner of Array.isArray(value) ? value : Object.values(value))
    if ((weight += weightOf(inner, most - weight)) > most) break;
  return weight;
}

const isWhole = (value: unknown): boolean => typeof value !== "object" || weightOf(value) <= PIECE_VALUES_MAX;

/** The entries of an object or a list, in order. Small ones come in groups, and each that must be cut comes alone. */
function* piecesOf(value: object): Generator<{ group: Entry[] } | { large: Entry }> {
  let group = [] as Entry[];
  let weight = 0;
  for (const key of Array.isArray(value) ? value.keys() : Object.keys(value)) {
    const entry = [String(key), (value as Record<string, unknown>)[key]] as const;
    if (entry[1] === undefined) continue;
    const own = weightOf(entry[1]);
    if (weight + own > PIECE_VALUES_MAX && group.length > 0) {
      yield { group };
      [group, weight] = [[], 0];
    }
    if (own > PIECE_VALUES_MAX && typeof entry[1] === "object") yield { large: entry };
    else {
      group.push(entry);
      weight += own;
    }
  }
  if (group.length > 0) yield { group };
}

/** The object or the list that has only these entries. */
const partOf = (whole: object, group: readonly Entry[]): object =>
  Array.isArray(whole) ? group.map(([, value]) => value) : Object.fromEntries(group);

/** The same text as `JSON.stringify` gives. @throws Error if it is too long. */
export function* jsonInSteps(body: object): Work<string> {
  const texts: string[] = [];
  let chars = 0;
  function* add(value: object): Work<void> {
    const [start, end] = Array.isArray(value) ? "[]" : "{}";
    let before = start!;
    for (const piece of piecesOf(value)) {
      if ("group" in piece) {
        const text = JSON.stringify(partOf(value, piece.group));
        texts.push(before, text.slice(1, -1));
        if ((chars += text.length) > JSON_MIB_MAX * 2 ** 20) throw new Error(`it is larger than ${JSON_MIB_MAX} MiB`);
        yield PIECE_ROWS / 8 + Math.floor(text.length / ROW_BYTES);
      } else {
        texts.push(before, Array.isArray(value) ? "" : `${JSON.stringify(piece.large[0])}:`);
        yield* add(piece.large[1] as object);
      }
      before = ",";
    }
    texts.push(before === "," ? end! : start! + end!);
  }
  if (isWhole(body)) return JSON.stringify(body);
  yield* add(body);
  return texts.join("");
}

/** Encodes messages of any size. */
export class PieceEncoder {
  readonly #registry: Registry;
  readonly #encode: (type: DescMessage, value: unknown) => Uint8Array;

  /** @param encode encodes a message in one go. */
  constructor(registry: Registry, encode: (type: DescMessage, value: unknown) => Uint8Array) {
    this.#registry = registry;
    this.#encode = encode;
  }

  /** @throws Error if the value does not fit the type. */
  *message(type: DescMessage, value: unknown): Work<Uint8Array> {
    if (isWhole(value)) return yield* this.#whole(type, value);
    const bytes = messageOf(yield* this.#parts(type, value as object));
    yield Math.ceil(bytes.length / ROW_BYTES);
    return bytes;
  }

  *#whole(type: DescMessage, value: unknown): Work<Uint8Array> {
    const bytes = this.#encode(type, value);
    yield Math.ceil((PIECE_ROWS * weightOf(value)) / PIECE_VALUES_MAX);
    return bytes;
  }

  /**
   * Encodes the fields of a large message. Google's own types need cases of their own, because their JSON does not show
   * their fields.
   */
  *#parts(type: DescMessage, value: object): Work<Part[]> {
    if (type.typeName === "google.protobuf.Any") {
      const { "@type": url, ...fields } = value as { "@type": string };
      const inner = this.#registry.getMessage(url.split("/").at(-1)!);
      if (inner === undefined) throw new Error(`${url} is not a known type`);
      return [
        [1, utf8(url)],
        [2, yield* this.message(inner, fields)],
      ];
    }
    if (type.typeName === "google.protobuf.Value") {
      const field = type.field[Array.isArray(value) ? "listValue" : "structValue"]!;
      return [[field.number, yield* this.message(field.message!, value)]];
    }
    if (/^google\.protobuf\.(?:Struct|ListValue)$/.test(type.typeName))
      return yield* this.#items(type, type.fields[0]!, value, (part) => part);
    const parts: Part[][] = [];
    for (const piece of piecesOf(value)) {
      if ("group" in piece) {
        parts.push([yield* this.#whole(type, partOf(value, piece.group))]);
        continue;
      }
      const [name, inner] = piece.large;
      const field = type.fields.find((each) => each.name === name);
      if (field === undefined) throw new Error(`${type.typeName} has no field ${name}`);
      if (field.fieldKind === "message") parts.push([[field.number, yield* this.message(field.message, inner)]]);
      else parts.push(yield* this.#items(type, field, inner as object, (part) => ({ [name]: part })));
    }
    return parts.flat();
  }

  /** A list, or a map whose keys are texts. `around` gives the message that has only some of the items. */
  *#items(type: DescMessage, field: DescField, items: object, around: (part: object) => object): Work<Part[]> {
    const parts: Part[] = [];
    for (const piece of piecesOf(items))
      if ("group" in piece) parts.push(yield* this.#whole(type, around(partOf(items, piece.group))));
      else {
        if (field.message === undefined) throw new Error(`${type.typeName}.${field.name} takes no objects`);
        const key = utf8(piece.large[0]);
        const bytes = yield* this.message(field.message, piece.large[1]);
        const pair: Part[] = [
          [1, key],
          [2, bytes],
        ];
        parts.push([field.number, field.fieldKind === "map" ? messageOf(pair) : bytes]);
      }
    return parts;
  }
}

const varintBytes = (value: number): number => Math.ceil((32 - Math.clz32(value | 1)) / 7);

/** Joins the parts of a message. */
export function messageOf(parts: readonly Part[]): Uint8Array {
  let size = 0;
  for (const part of parts)
    size +=
      part instanceof Uint8Array
        ? part.length
        : varintBytes(part[0] << 3) + varintBytes(part[1].length) + part[1].length;
  const message = new Uint8Array(size);
  let at = 0;
  const addVarint = (value: number): void => {
    for (; value > 127; value >>>= 7) message[at++] = (value & 127) | 128;
    message[at++] = value;
  };
  for (const part of parts) {
    const bytes = part instanceof Uint8Array ? part : part[1];
    if (!(part instanceof Uint8Array)) {
      addVarint((part[0] << 3) | 2);
      addVarint(bytes.length);
    }
    message.set(bytes, at);
    at += bytes.length;
  }
  return message;
}
