// The text of a policy, in HCL or JSON. As in Consul, keys have any letter case and may be repeated: all blocks count,
// and the last value of an argument wins.
import { parseHcl } from "../config/syntax/hcl.ts";
import {
  ConfigSyntaxError,
  isRawObject,
  type LabelledBlock,
  labelledBlocks,
  Members,
  type RawObject,
  type RawValue,
} from "../config/syntax/raw-value.ts";
import { OperationalError } from "../types/error.ts";

/** Consul compares keys by Unicode's case folding, in which the long s is an s. */
export const foldKey = (key: string): string => key.toLowerCase().replaceAll("\u017f", "s");

/** A parsed text. Its constructor and methods throw the OperationalError `refused`. */
export class PolicyText {
  readonly root: RawObject;
  readonly #source: string;
  readonly #isJson: boolean;
  readonly #members = new Members();

  /** @param isNew refuses an argument that is assigned twice in HCL. Consul reads that only in a stored policy. */
  constructor(source: string, isNew: boolean) {
    this.#source = source;
    this.#isJson = /^\s*\{/.test(source);
    this.root = this.#parse(source, isNew);
    // Consul stops reading at the end of the inner list.
    if (this.#isJson && this.#hasListInList(this.root)) throw malformed("remove the list that is inside another list");
  }

  /** Reads a string argument. Returns "" if it is missing. */
  argument(object: RawObject, name: string): string {
    const values = this.#members.of(object).flatMap(([key, value]) => (foldKey(key) === name ? [value ?? ""] : []));
    const last = values.pop() ?? "";
    if (typeof last === "string" && values.every((value) => typeof value === "string" || Number.isInteger(value)))
      return last;
    throw malformed(`${name} must be a string, as in: ${name} = "read"`);
  }

  /** The blocks of these kinds, in source order. */
  *blocks(kinds: { has(kind: string): boolean }): Generator<LabelledBlock & { kind: string }> {
    for (const [key, value] of this.#members.of(this.root)) {
      const kind = foldKey(key);
      if (!kinds.has(kind)) continue;
      const blocks = labelledBlocks(value, this.#members);
      if (blocks === null) throw malformed(`write ${kind} rules as: ${kind} "name" { policy = "read" }`);
      for (const block of blocks) yield { kind, ...block };
    }
  }

  /**
   * Refuses a name whose escapes, such as `\xc3`, stand for a part of a character. Consul compares names as bytes, so
   * such a rule can match there. Here it would not, which could drop a limit.
   */
  refuseBrokenNames(rules: readonly { name: string; text: string }[]): void {
    if (this.#isJson) return;
    const odd = [
      /\\(?:u|U0000)d[89a-f]/i.test(this.#source) && /[\p{Cs}\u{10000}-\u{10ffff}]/u,
      /\\(?:x[89a-f]|[23][0-7]{2})/i.test(this.#source) && /\ufffd/,
    ];
    const broken = rules.find(({ name }) => odd.some((pattern) => pattern && pattern.test(name)));
    if (broken !== undefined) throw malformed(`write whole characters, not parts of them, in ${broken.text}`);
  }

  #hasListInList(value: RawValue): boolean {
    if (Array.isArray(value)) return value.some((item: RawValue) => Array.isArray(item) || this.#hasListInList(item));
    return isRawObject(value) && this.#members.of(value).some(([, inner]) => this.#hasListInList(inner));
  }

  #parse(source: string, refuseDuplicates: boolean): RawObject {
    try {
      return parseHcl(source, { refuseDuplicates, members: this.#members }).root;
    } catch (error) {
      if (!(error instanceof ConfigSyntaxError)) throw error;
      const isUnfinishedJson = this.#isJson && error.isAtEnd;
      if (isUnfinishedJson) return parseHcl(finishJson(source), { members: this.#members }).root;
      throw malformed(error.message);
    }
  }
}

/**
 * Repairs truncated JSON, because Consul accepts it. Cuts the text after its last complete value and closes any open
 * brackets.
 */
function finishJson(source: string): string {
  let finished = { length: 0, closers: "{}" };
  let closers = "";
  let previous = "";
  for (const { 0: token, index } of source.matchAll(/"[^"\\]*(?:\\.[^"\\]*)*"|[\w.+-]+|\S/g)) {
    if (token === "{" || token === "[") {
      closers = (token === "{" ? "}" : "]") + closers;
    } else {
      const isCloser = token === "}" || token === "]";
      if (isCloser) closers = closers.slice(1);
      if (isCloser || previous === ":") finished = { length: index + token.length, closers };
    }
    previous = token;
  }
  return source.slice(0, finished.length) + finished.closers;
}

function malformed(reason: string): OperationalError {
  return new OperationalError("refused", `Failed to parse ACL rules: ${reason}`);
}
