// Parses the subset of Go templates (https://pkg.go.dev/text/template) that addresses use: text, pipelines, variables,
// `if`, `with` and `range`. template-run.ts evaluates the resulting tree.
import { quote } from "../../util/quote.ts";

/** The template cannot be parsed or evaluated. */
export class AddressTemplateError extends Error {
  override readonly name: string = "AddressTemplateError";
}

/** A part of a template. */
export type TemplateNode =
  | { type: "text"; text: string }
  | { type: "print"; pipeline: Pipeline }
  | { type: "if" | "with" | "range"; pipeline: Pipeline; body: TemplateNode[]; otherwise: TemplateNode[] }
  | { type: "break" | "continue" };

/** `$name := command | command`. Each command's result is the last argument of the next. */
export interface Pipeline {
  /** The source text, for error messages. */
  source: string;
  /** The variable names, including the dollar sign. `range` may have two. */
  variables: string[];
  /** True for `:=`, false for `=`. */
  declares: boolean;
  /** The operands of each command; the first may be a function. */
  commands: Operand[][];
}

/** A function, or a value followed by field accesses. */
export type Operand = { fields: string[] } & (
  | { type: "literal"; value: string | number | boolean | null }
  | { type: "function" | "variable"; name: string }
  | { type: "dot" }
  | { type: "pipeline"; pipeline: Pipeline }
);

const depthMax = 64;
const space = /\s*/y;
const comment = /\s*\/\*[^]*?\*\//y;
const close = /\s+-\}\}\s*|\s*\}\}/y;
const token =
  /(?<text>"(?:[^"\\\n]|\\.)*")|`(?<raw>[^`]*)`|(?<number>[+-]?(?:0[xX][\da-fA-F]+|\d+(?:\.\d+)?)\b)|(?<variable>\$\w*)|(?<fields>(?:\.[A-Za-z_]\w*)+)|(?<word>[A-Za-z_]\w*)|(?<sign>:=|[=,|().])/y;

type Token = Partial<Record<"text" | "raw" | "number" | "variable" | "fields" | "word" | "sign", string>>;

/** Parses a template. @throws AddressTemplateError */
export function parseTemplate(source: string): TemplateNode[] {
  return new TemplateParser(source).whole();
}

class TemplateParser {
  readonly #source: string;
  #at = 0;
  /** The lookahead token and its end offset. */
  #ahead: { token: Token | null; end: number } | null = null;

  constructor(source: string) {
    this.#source = source;
  }

  whole(): TemplateNode[] {
    const { nodes, end } = this.#nodes(0, false);
    if (end !== "") throw new AddressTemplateError(`unexpected {{ ${end} }} in a template`);
    return nodes;
  }

  /** Parses up to and including `{{ end }}` or `{{ else`. `end` is "" at the end of the input. */
  #nodes(depth: number, loop: boolean): { nodes: TemplateNode[]; end: "" | "end" | "else" } {
    if (depth > depthMax) throw new AddressTemplateError(`a template is nested deeper than ${depthMax}`);
    const nodes: TemplateNode[] = [];
    for (;;) {
      const opening = this.#source.indexOf("{{", this.#at);
      const text = this.#source.slice(this.#at, opening < 0 ? undefined : opening);
      const trims = opening >= 0 && /^\{\{-\s/.test(this.#source.slice(opening, opening + 4));
      if (text !== "") nodes.push({ type: "text", text: trims ? text.trimEnd() : text });
      if (opening < 0) return { nodes, end: "" };
      this.#go(opening + (trims ? 3 : 2));
      if (this.#match(comment)) {
        if (!this.#match(close)) throw new AddressTemplateError("a comment in a template is not closed by */}}");
        continue;
      }
      const word = this.#peek()?.word;
      switch (word) {
        case "end":
        case "else":
          this.#next();
          if (word === "end") this.#close();
          return { nodes, end: word };
        case "if":
        case "with":
        case "range":
          this.#next();
          nodes.push(this.#block(word, depth, loop));
          break;
        case "break":
        case "continue":
          if (!loop) throw new AddressTemplateError(`{{ ${word} }} outside {{ range }} in a template`);
          this.#next();
          this.#close();
          nodes.push({ type: word });
          break;
        default:
          nodes.push({ type: "print", pipeline: this.#pipeline(0) });
          this.#close();
      }
    }
  }

  #block(type: "if" | "with" | "range", depth: number, loop: boolean): TemplateNode {
    const pipeline = this.#pipeline(0);
    this.#close();
    const { nodes: body, end } = this.#nodes(depth + 1, loop || type === "range");
    let otherwise: TemplateNode[] = [];
    if (end === "") throw new AddressTemplateError(`{{ ${type} }} in a template has no {{ end }}`);
    if (end === "else") {
      const next = this.#peek()?.word;
      if (next === "if" || next === "with") {
        this.#next();
        // One {{ end }} closes the whole chain.
        otherwise = [this.#block(next, depth + 1, loop)];
      } else {
        this.#close();
        const rest = this.#nodes(depth + 1, loop);
        if (rest.end !== "end") throw new AddressTemplateError("{{ else }} in a template has no {{ end }}");
        otherwise = rest.nodes;
      }
    }
    return { type, pipeline, body, otherwise };
  }

  #pipeline(depth: number): Pipeline {
    if (depth > depthMax) throw new AddressTemplateError(`a template is nested deeper than ${depthMax}`);
    const start = this.#at;
    const variables: string[] = [];
    const before = { at: this.#at, ahead: this.#ahead };
    while (this.#peek()?.variable !== undefined) {
      variables.push(this.#next()?.variable ?? "");
      if (this.#peek()?.sign !== ",") break;
      this.#next();
    }
    const sign = this.#peek()?.sign;
    if (sign === ":=" || sign === "=") this.#next();
    else {
      // Not an assignment, so backtrack.
      variables.length = 0;
      this.#at = before.at;
      this.#ahead = before.ahead;
    }
    const commands = [this.#command(depth)];
    while (this.#peek()?.sign === "|") {
      this.#next();
      commands.push(this.#command(depth));
    }
    return { source: this.#source.slice(start, this.#at).trim(), variables, declares: sign === ":=", commands };
  }

  #command(depth: number): Operand[] {
    const operands: Operand[] = [];
    for (;;) {
      const next = this.#peek();
      if (next === null || next.sign === "|" || next.sign === ")") break;
      operands.push(this.#operand(depth));
    }
    if (operands.length === 0) throw new AddressTemplateError("a template action is empty, or has an empty command");
    return operands;
  }

  #operand(depth: number): Operand {
    const { text, raw, number, variable, fields, word, sign } = this.#next() ?? {};
    if (text !== undefined) return { type: "literal", value: unquote(text), fields: [] };
    if (raw !== undefined) return { type: "literal", value: raw, fields: [] };
    if (number !== undefined) return { type: "literal", value: Number(number), fields: [] };
    if (fields !== undefined) return { type: "dot", fields: fields.slice(1).split(".") };
    if (word === "true" || word === "false") return { type: "literal", value: word === "true", fields: [] };
    if (word === "nil") return { type: "literal", value: null, fields: [] };
    if (word !== undefined) return { type: "function", name: word, fields: [] };
    if (variable !== undefined) return { type: "variable", name: variable, fields: this.#fields() };
    if (sign === ".") return { type: "dot", fields: [] };
    if (sign !== "(") throw new AddressTemplateError(`unexpected ${sign ?? "end"} in a template`);
    const pipeline = this.#pipeline(depth + 1);
    if (this.#next()?.sign !== ")") throw new AddressTemplateError("a ( in a template is not closed");
    return { type: "pipeline", pipeline, fields: this.#fields() };
  }

  /** Fields that follow without a space. */
  #fields(): string[] {
    const next = /\s/.test(this.#source[this.#at] ?? "") ? undefined : this.#peek()?.fields;
    if (next === undefined) return [];
    this.#next();
    return next.slice(1).split(".");
  }

  /** The next token of the action; null at its end. */
  #peek(): Token | null {
    if (this.#ahead !== null) return this.#ahead.token;
    close.lastIndex = this.#at;
    if (close.test(this.#source)) {
      this.#ahead = { token: null, end: this.#at };
      return null;
    }
    space.lastIndex = this.#at;
    space.test(this.#source);
    token.lastIndex = space.lastIndex;
    const found = token.exec(this.#source);
    if (found === null) {
      const rest = this.#source.slice(space.lastIndex);
      if (!rest.includes("}}")) throw new AddressTemplateError("a template action is not closed by }}");
      throw new AddressTemplateError(`cannot read the template action at ${quote(rest.slice(0, rest.indexOf("}}")))}`);
    }
    this.#ahead = { token: found.groups as Token, end: token.lastIndex };
    return this.#ahead.token;
  }

  #next(): Token | null {
    const next = this.#peek();
    this.#go(this.#ahead?.end ?? this.#at);
    return next;
  }

  /** Consumes `}}`, and any white space that ` -}}` trims. */
  #close(): void {
    const next = this.#peek();
    if (next !== null) throw new AddressTemplateError(`unexpected ${Object.values(next).find(Boolean)} in a template`);
    this.#match(close);
  }

  #match(form: RegExp): boolean {
    form.lastIndex = this.#at;
    const found = form.test(this.#source);
    if (found) this.#go(form.lastIndex);
    return found;
  }

  #go(at: number): void {
    this.#at = at;
    this.#ahead = null;
  }
}

function unquote(text: string): string {
  try {
    return JSON.parse(text) as string;
  } catch {
    throw new AddressTemplateError(`cannot read the string ${text}`);
  }
}
