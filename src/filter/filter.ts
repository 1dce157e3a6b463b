// Compiles a `?filter=` expression into a predicate over a record type. Semantics and errors follow go-bexpr 0.1.2. We
// add limits on its length, its comparisons, its nesting and the size of its regular expressions.

import { OperationalError } from "../types/error.ts";
import { quote } from "../util/quote.ts";
import type { Expression, Match } from "./expression.ts";
import { coerce, type FilterField, type FieldSet, type Literal, operatorsOf, subfieldOf } from "./field-types.ts";
import { MatchBudget } from "./match-budget.ts";
import { parseExpression } from "./parser.ts";
import { checkPatterns, type Pattern, re2 } from "./regex.ts";

/** Returns true to keep a record. @throws OperationalError `refused` if its patterns take too many steps. */
export type Filter = (record: object) => boolean;

/** Every comparison runs for every row, and parsing takes time in proportion to the text. */
const COMPARISONS_MAX = 1024;
const CHARS_MAX = 131_072;

type Test = (value: unknown) => boolean;

/**
 * Compiles `text` into a filter. An empty string keeps every record. Wait for `loadPatternsFor` first.
 * @throws OperationalError `refused` for a syntax error, an unknown field or an invalid comparison, and
 * `invalid-request` for an expression that is too long.
 */
export function compileFilter(text: string, fields: FieldSet): Filter {
  if (text === "") return () => true;
  const expression = parseFilter(text);
  const comparisons = comparisonsOf(expression);
  checkSize(comparisons.length, COMPARISONS_MAX, "comparisons");
  const patterns = comparisons.filter(({ operator }) => operator.endsWith("Matches")).map(({ value = "" }) => value);
  if (patterns.length > 0) re2();
  return refusing(() => {
    checkPatterns(patterns);
    return compile(expression, { kind: "object", fields }, new MatchBudget());
  });
}

/** Parses an expression without looking up its selectors. @throws OperationalError as `compileFilter` does. */
export function parseFilter(text: string): Expression {
  checkSize(text.length, CHARS_MAX, "characters");
  return refusing(() => parseExpression(text));
}

function checkSize(count: number, max: number, unit: string): void {
  if (count > max)
    throw new OperationalError("invalid-request", `The filter has ${count} ${unit}, and the limit is ${max}: split it`);
}

function refusing<T>(step: () => T): T {
  try {
    return step();
  } catch (error) {
    const message = `Failed to create boolean expression evaluator: ${(error as Error).message}`;
    throw new OperationalError("refused", message, { cause: error });
  }
}

function comparisonsOf(expression: Expression): Match[] {
  if (expression.type === "not") return comparisonsOf(expression.operand);
  return expression.type === "match" ? [expression] : expression.operands.flatMap(comparisonsOf);
}

function compile(expression: Expression, record: FilterField, budget: MatchBudget): Test {
  switch (expression.type) {
    case "not": {
      const operand = compile(expression.operand, record, budget);
      return (value) => !operand(value);
    }
    case "and": {
      const operands = expression.operands.map((operand) => compile(operand, record, budget));
      return (value) => operands.every((operand) => operand(value));
    }
    case "or": {
      const operands = expression.operands.map((operand) => compile(operand, record, budget));
      return (value) => operands.some((operand) => operand(value));
    }
    case "match":
      return compileMatch(expression, record, budget);
  }
}

function compileMatch(match: Match, record: FilterField, budget: MatchBudget): Test {
  let field: FilterField | undefined = record;
  for (const [index, part] of match.selector.entries()) {
    field = subfieldOf(field, part);
    if (field === undefined)
      throw new Error(`Selector ${quote(match.selector.slice(0, index + 1).join("."))} is not valid`);
  }
  const selector = quote(match.selector.join("."));
  if (!operatorsOf(field).includes(match.operator)) {
    throw new Error(`Invalid match operator ${quote(match.operator)} for selector ${selector}`);
  }
  return reach(record, match, 0, leafTest(match, field, selector, budget));
}

/** Builds the test for the value at the end of the selector. */
function leafTest(match: Match, field: FilterField, selector: string, budget: MatchBudget): Test {
  const { operator } = match;
  switch (operator) {
    case "Is Empty":
      return isEmpty;
    case "Is Not Empty":
      return (value) => !isEmpty(value);
    case "Matches":
      return matches(match.value ?? "", budget);
    case "Not Matches": {
      const test = matches(match.value ?? "", budget);
      return (value) => !test(value);
    }
    default:
  }
  const literal = coerced(match.value ?? "", field, selector);
  switch (operator) {
    case "Equal":
      return equals(literal);
    case "Not Equal": {
      const test = equals(literal);
      return (value) => !test(value);
    }
    case "In":
      return contains(literal, field);
    case "Not In": {
      const test = contains(literal, field);
      return (value) => !test(value);
    }
  }
}

function coerced(raw: string, field: FilterField, selector: string): Literal {
  try {
    return coerce(raw, field);
  } catch (error) {
    const message = `Failed to coerce value ${quote(raw)} for selector ${selector}: ${(error as Error).message}`;
    throw new Error(message, { cause: error });
  }
}

function isEmpty(value: unknown): boolean {
  if (value === null || value === undefined) return true;
  return Array.isArray(value) ? value.length === 0 : Object.keys(value).length === 0;
}

function equals(literal: Literal): Test {
  const zero = zeroOf(literal);
  return (value) => (value ?? zero) === literal;
}

/** Go's zero value, which stands in for an absent field. */
function zeroOf(literal: Literal): Literal {
  switch (typeof literal) {
    case "string":
      return "";
    case "boolean":
      return false;
    default:
      return 0;
  }
}

function contains(literal: Literal, field: FilterField): Test {
  if (field.kind === "map")
    return (value) => value !== null && value !== undefined && Object.hasOwn(value, String(literal));
  if (field.kind === "list") return (value) => Array.isArray(value) && value.includes(literal);
  return (value) => (typeof value === "string" ? value : "").includes(String(literal));
}

function matches(pattern: string, budget: MatchBudget): Test {
  let regex: Pattern;
  try {
    regex = budget.charge(re2().compile(pattern), false);
  } catch (error) {
    const message = `Failed to compile regular expression ${quote(pattern)}: ${(error as Error).message}`;
    throw new Error(message, { cause: error });
  }
  // Lists are sorted, so neighbours often have the same value, such as the name of their node.
  let last: string | null = null;
  let isMatch = false;
  return (value) => {
    const text = typeof value === "string" ? value : "";
    if (text !== last) isMatch = regex.test(text);
    last = text;
    return isMatch;
  };
}

/**
 * Builds a test that follows the selector from `depth` onwards. A list passes if any item does, even for negated
 * operators: `Checks.Status != passing` asks whether any check is not passing.
 */
function reach(field: FilterField, match: Match, depth: number, leaf: Test): Test {
  const part = match.selector[depth];
  if (part === undefined) return leaf;
  switch (field.kind) {
    case "object": {
      const next = reach(subfieldOf(field, part)!, match, depth + 1, leaf);
      return (value) =>
        next(value === null || value === undefined ? undefined : (value as Record<string, unknown>)[part]);
    }
    case "list": {
      const next = reach(field.item, match, depth, leaf);
      return (value) => Array.isArray(value) && value.some(next);
    }
    case "map": {
      const next = reach(field.value, match, depth + 1, leaf);
      // In go-bexpr a missing key fails only these three operators. Even `matches` passes.
      const passes = match.operator !== "Equal" && match.operator !== "Is Not Empty" && match.operator !== "In";
      return (value) => {
        if (value === null || value === undefined || !Object.hasOwn(value, part)) return passes;
        return next((value as Record<string, unknown>)[part]);
      };
    }
    default:
      return leaf;
  }
}
