// Evaluates a parsed template (template-syntax.ts) with a given set of functions.
import { quote } from "../../util/quote.ts";
import { attributeOf } from "./interface-attributes.ts";
import { InterfaceList } from "./interface-list.ts";
import type { InterfaceCandidate } from "./network-interface.ts";
import { AddressTemplateError, type TemplateNode, type Operand, type Pipeline } from "./template-syntax.ts";

/** A template value. A `InterfaceCandidate` is one address of one interface. */
export type Value = string | number | boolean | null | InterfaceList | InterfaceCandidate;

/** @throws AddressTemplateError */
export type TemplateFunction = (args: readonly Value[]) => Value;

/** Every value is true except false, 0, nil, and empty strings and lists. */
export function isTrue(value: Value): boolean {
  return value instanceof InterfaceList ? value.items.length > 0 : Boolean(value);
}

/** Maps the fields and methods of an interface address to attribute names. */
const fields: ReadonlyMap<string, string> = new Map([
  ["Name", "name"],
  ["String", "string"],
  ["SockAddr", "string"],
  ["Type", "type"],
  ["NetIP", "address"],
  ["Host", "host"],
  ["Maskbits", "mask_bits"],
]);

/** The statement that ended a `range` iteration early, if any. */
type Leaving = "break" | "continue" | null;

/** One evaluation of a template. */
export class TemplateRun {
  readonly #functions: ReadonlyMap<string, TemplateFunction>;
  /** Ordered from the outermost scope inwards. Later variables shadow earlier ones. */
  readonly #variables: { name: string; value: Value }[];
  #output = "";

  constructor(functions: ReadonlyMap<string, TemplateFunction>, dot: Value) {
    this.#functions = functions;
    this.#variables = [{ name: "$", value: dot }];
  }

  /** Returns the template's output. @throws AddressTemplateError */
  run(nodes: readonly TemplateNode[], dot: Value): string {
    this.#nodes(nodes, dot);
    return this.#output;
  }

  #nodes(nodes: readonly TemplateNode[], dot: Value): Leaving {
    const scope = this.#variables.length;
    let leaving: Leaving = null;
    for (const node of nodes) {
      leaving = this.#node(node, dot);
      if (leaving !== null) break;
    }
    this.#variables.length = scope;
    return leaving;
  }

  #node(node: TemplateNode, dot: Value): Leaving {
    switch (node.type) {
      case "text":
        this.#output += node.text;
        return null;
      case "print": {
        const value = this.#pipeline(node.pipeline, dot);
        if (node.pipeline.variables.length === 0) this.#output += shown(value, node.pipeline.source);
        return null;
      }
      case "break":
      case "continue":
        return node.type;
      case "range":
        return this.#range(node, dot);
      default: {
        const scope = this.#variables.length;
        const value = this.#pipeline(node.pipeline, dot);
        const inner = node.type === "with" ? value : dot;
        const leaving = isTrue(value) ? this.#nodes(node.body, inner) : this.#nodes(node.otherwise, dot);
        this.#variables.length = scope;
        return leaving;
      }
    }
  }

  #range(node: Extract<TemplateNode, { body: TemplateNode[] }>, dot: Value): Leaving {
    const { variables, source } = node.pipeline;
    const value = this.#pipeline({ ...node.pipeline, variables: [] }, dot);
    const items = typeof value === "number" ? Array.from({ length: value }, (_, at) => at) : null;
    if (items === null && !(value instanceof InterfaceList))
      throw new AddressTemplateError(`range over ${quote(source)}, which is not a list`);
    const rounds: readonly Value[] = items ?? (value as InterfaceList).items;
    if (rounds.length === 0) return this.#nodes(node.otherwise, dot);
    const scope = this.#variables.length;
    for (const [at, item] of rounds.entries()) {
      // A single variable gets the item. Two get the index and the item.
      const values = variables.length === 2 ? [at, item] : [item];
      for (const [index, name] of variables.entries()) this.#variables.push({ name, value: values[index] ?? null });
      const leaving = this.#nodes(node.body, item);
      this.#variables.length = scope;
      if (leaving === "break") break;
    }
    return null;
  }

  #pipeline({ variables, declares, commands }: Pipeline, dot: Value): Value {
    let value: Value | undefined;
    for (const operands of commands) value = this.#command(operands, value, dot);
    const result = value ?? null;
    const [name] = variables;
    if (name === undefined) return result;
    if (declares) this.#variables.push({ name, value: result });
    else this.#variable(name).value = result;
    return result;
  }

  #command([first, ...rest]: readonly Operand[], piped: Value | undefined, dot: Value): Value {
    if (first === undefined) return null;
    if (first.type === "function" && (first.name === "and" || first.name === "or"))
      return this.#either(first.name === "or", rest, piped, dot);
    const args = rest.map((each) => this.#operand(each, dot));
    if (piped !== undefined) args.push(piped);
    if (first.type === "function") return this.#call(first.name, args);
    // `.Attr "address"` is a method.
    if (first.fields.at(-1) === "Attr") {
      const of = this.#operand({ ...first, fields: first.fields.slice(0, -1) }, dot);
      return this.#call("attr", [...args, of]);
    }
    if (args.length > 0) throw new AddressTemplateError("only a function can follow | or take arguments in a template");
    return this.#operand(first, dot);
  }

  /** Short-circuits: `or` returns the first true operand, `and` the first false one, otherwise the last. */
  #either(wanted: boolean, operands: readonly Operand[], piped: Value | undefined, dot: Value): Value {
    let value: Value | undefined;
    for (const operand of operands) {
      value = this.#operand(operand, dot);
      if (isTrue(value) === wanted) return value;
    }
    value = piped ?? value;
    if (value === undefined) throw wrongArguments(wanted ? "or" : "and");
    return value;
  }

  #operand(operand: Operand, dot: Value): Value {
    switch (operand.type) {
      case "literal":
        return operand.value;
      case "function":
        return this.#call(operand.name, []);
      case "dot":
        return fieldOf(dot, operand.fields);
      case "variable":
        return fieldOf(this.#variable(operand.name).value, operand.fields);
      case "pipeline":
        return fieldOf(this.#pipeline(operand.pipeline, dot), operand.fields);
    }
  }

  #variable(name: string): { value: Value } {
    const found = this.#variables.findLast((each) => each.name === name);
    if (found === undefined) throw new AddressTemplateError(`undefined variable ${name} in a template`);
    return found;
  }

  #call(name: string, args: readonly Value[]): Value {
    const called = this.#functions.get(name);
    if (called === undefined) throw new AddressTemplateError(`the template function ${quote(name)} is not supported`);
    return called(args);
  }
}

/** The error for a call with the wrong number or types of arguments. */
export function wrongArguments(name: string): AddressTemplateError {
  return new AddressTemplateError(`wrong arguments for the function ${name}`);
}

function fieldOf(of: Value, path: readonly string[]): Value {
  let value = of;
  for (const name of path) {
    const attribute = fields.get(name);
    // `.SockAddr.NetIP` and `.Interface.Name` are the same as `.NetIP` and `.Name`.
    const isStep = name === "Interface" || (name === "SockAddr" && path.at(-1) !== name);
    if (
      typeof value !== "object" ||
      value === null ||
      value instanceof InterfaceList ||
      (attribute ?? isStep) === false
    )
      throw new AddressTemplateError(`can't evaluate the field ${name} in a template`);
    if (!isStep) value = attributeOf(attribute ?? name, value);
  }
  return value;
}

function shown(value: Value, source: string): string {
  if (value instanceof InterfaceList)
    throw new AddressTemplateError(`${quote(source)} is a list of interfaces; end it with attr or join`);
  if (typeof value === "object")
    throw new AddressTemplateError(
      `${quote(source)} is ${value === null ? "nothing" : "an interface; end it with attr"}`,
    );
  return String(value);
}
