// Parses HCL version 1 (https://github.com/hashicorp/hcl/tree/hcl1). When a key is repeated, blocks accumulate, lists
// are concatenated, and the last scalar wins. Input that begins with `{` is parsed as JSON.
import { quote } from "../../util/quote.ts";
import { isWords } from "../../util/shown-path.ts";
import { HclScanner, type Token } from "./hcl-scanner.ts";
import { parseJson } from "./json.ts";
import {
  BlockList,
  ConfigSyntaxError,
  depthMax,
  type Members,
  type TextPosition,
  type Positions,
  type RawDocument,
  type RawObject,
  type RawValue,
} from "./raw-value.ts";

export interface HclOptions {
  /** Refuses a repeated `key = value` in one object of HCL. A quoted key and a bare one count as different. */
  refuseDuplicates?: boolean;
  /** Collects every key, for a caller that merges repeated keys by its own rules. */
  members?: Members;
}

/** Parses a document. @throws ConfigSyntaxError with line and column. */
export function parseHcl(source: string, options: HclOptions = {}): RawDocument {
  if (/^\s*\{/.test(source)) return parseJson(source, options.members);
  return new HclParser(source, options).document();
}

class HclParser {
  readonly #scanner: HclScanner;
  readonly #options: HclOptions;
  readonly #positions: Positions = new WeakMap();
  #token: Token;

  constructor(source: string, options: HclOptions) {
    this.#scanner = new HclScanner(source);
    this.#options = options;
    this.#token = this.#scanner.next();
  }

  document(): RawDocument {
    // `parseHcl` passes text that begins with `{` to the JSON parser, so here a comment must have come before the `{`.
    if (this.#token.type === "{") throw new ConfigSyntaxError({ line: 1, column: 1 }, "JSON allows no comments");
    return { root: this.#items("end", 0), positions: this.#positions };
  }

  #advance(): Token {
    const token = this.#token;
    this.#token = this.#scanner.next();
    return token;
  }

  /** Parses an object's items up to `closing`, which is not consumed. Commas between items are optional. */
  #items(closing: "}" | "end", depth: number): RawObject {
    if (depth > depthMax) throw new ConfigSyntaxError(this.#token.position, `nested deeper than ${depthMax}`);
    const object: RawObject = Object.create(null);
    const positions = new Map<string, TextPosition>();
    this.#positions.set(object, positions);
    const assigned = this.#options.refuseDuplicates ? new Set<string>() : null;
    while (this.#token.type !== closing) {
      this.#item(object, positions, assigned, depth);
      if (this.#token.type === ",") this.#advance();
    }
    return object;
  }

  #item(object: RawObject, positions: Map<string, TextPosition>, assigned: Set<string> | null, depth: number): void {
    const keys: Token[] = [];
    while (this.#token.type === "identifier" || this.#token.type === "string") keys.push(this.#advance());
    const first = keys[0];
    const { type, position } = this.#token;
    if (first === undefined) throw this.#unexpected("a key");
    const key = String(first.value);
    if (type === "{") {
      this.#addBlock(object, key, this.#block(keys, depth), first.position);
    } else if (type === "=") {
      if (keys.length > 1) throw new ConfigSyntaxError(position, "nested object expected: '{' got '='");
      if (assigned?.has(`${first.type} ${key}`)) {
        throw new ConfigSyntaxError(
          first.position,
          `The argument ${quote(key)} was already set. Each argument can only be defined once`,
        );
      }
      assigned?.add(`${first.type} ${key}`);
      this.#advance();
      // An object assigned with `=` is still a block.
      if (this.#tokenType() === "{") this.#addBlock(object, key, this.#object(depth), first.position);
      else this.#assign(object, key, this.#value(depth), first.position);
    } else {
      const names = keys.map(shown).join(" ");
      const reason = `key '${names}' expected start of object ('{') or assignment ('=')`;
      throw new ConfigSyntaxError(position, withAdvice(reason));
    }
    if (!positions.has(key)) positions.set(key, first.position);
  }

  /** The current token's type. As a call, it escapes TypeScript's narrowing, which does not see `#advance`. */
  #tokenType(): Token["type"] {
    return this.#token.type;
  }

  /** Parses a block and nests it one level for each label after its key. */
  #block(keys: readonly Token[], depth: number): RawObject {
    let block = this.#object(depth + keys.length - 1);
    for (let index = keys.length - 1; index > 0; index -= 1) {
      const label = keys[index] as Token;
      const outer: RawObject = Object.create(null);
      const list = new BlockList();
      list.items.push(block);
      outer[String(label.value)] = list;
      this.#positions.set(outer, new Map([[String(label.value), label.position]]));
      block = outer;
    }
    return block;
  }

  #addBlock(object: RawObject, key: string, block: RawObject, position: TextPosition): void {
    if (this.#options.members) return this.#options.members.add(object, key, block);
    const present = object[key];
    if (present !== undefined && !(present instanceof BlockList)) throw mixed(key, position);
    const list = present ?? new BlockList();
    list.items.push(block);
    this.#positions.get(block)?.set("", position);
    object[key] = list;
  }

  #assign(object: RawObject, key: string, value: RawValue, position: TextPosition): void {
    if (this.#options.members) return this.#options.members.add(object, key, value);
    const present = object[key];
    if (present instanceof BlockList) throw mixed(key, position);
    object[key] = Array.isArray(present) && Array.isArray(value) ? [...present, ...value] : value;
  }

  #object(depth: number): RawObject {
    const { position } = this.#advance();
    const object = this.#items("}", depth + 1);
    this.#positions.get(object)?.set("", position);
    this.#advance();
    return object;
  }

  #value(depth: number): RawValue {
    switch (this.#token.type) {
      case "string":
      case "number":
      case "bool":
        return this.#advance().value;
      case "[":
        return this.#list(depth + 1);
      case "{":
        return this.#object(depth);
      default:
        throw this.#unexpected("a value");
    }
  }

  #list(depth: number): RawValue[] {
    if (depth > depthMax) throw new ConfigSyntaxError(this.#token.position, `nested deeper than ${depthMax}`);
    this.#advance();
    const items: RawValue[] = [];
    while (this.#token.type !== "]") {
      if (this.#token.type === ",") throw this.#unexpected("a value");
      items.push(this.#value(depth));
      if (this.#tokenType() === ",") this.#advance();
      else if (this.#tokenType() !== "]") throw this.#missingComma(items.at(-1));
    }
    this.#advance();
    return items;
  }

  /** In `["token="secret""]`, the unexpected word is the secret, so it is not shown. */
  #missingComma(previous: RawValue | undefined): ConfigSyntaxError {
    if (typeof previous !== "string" || !previous.endsWith("=")) return this.#unexpected("',' or ']'");
    return new ConfigSyntaxError(this.#token.position, `expected ',' or ']'; inside a string, write a quote as \\"`);
  }

  #unexpected(wanted: string): ConfigSyntaxError {
    const { type, position } = this.#token;
    const got = type === "end" ? "the end of the text" : type === "string" ? "a string" : `'${shown(this.#token)}'`;
    return new ConfigSyntaxError(position, withAdvice(`expected ${wanted}, got ${got}`), type === "end");
  }
}

const HIDDEN = "<hidden>";

/**
 * Formats a token for an error message. A misplaced word or string may be a secret whose quotes were forgotten, or the
 * rest of one, so it is hidden unless it looks like ordinary words.
 */
function shown({ type, value }: Token): string {
  const text = String(value);
  return (type === "identifier" || type === "string") && !isWords(text) ? HIDDEN : text;
}

const withAdvice = (reason: string): string =>
  reason.includes(HIDDEN) ? `${reason}; the word may be a secret: write a value as key = "value"` : reason;

function mixed(key: string, position: TextPosition): ConfigSyntaxError {
  return new ConfigSyntaxError(position, `key '${key}' is given both as a block and as a value`);
}
