// The tree of a `?filter=` expression (https://developer.hashicorp.com/consul/api-docs/features/filtering).

/** The operator names in go-bexpr's errors. `contains` is `In` with its operands swapped. */
export type MatchOperator =
  | "Equal"
  | "Not Equal"
  | "In"
  | "Not In"
  | "Is Empty"
  | "Is Not Empty"
  | "Matches"
  | "Not Matches";

/** Compares a selector's value with a literal. The emptiness tests have no literal. */
export interface Match {
  type: "match";
  /** `Meta["a.b"]` is ["Meta", "a.b"]. */
  selector: string[];
  operator: MatchOperator;
  value?: string;
}

export type Expression =
  | Match
  | { type: "not"; operand: Expression }
  | { type: "and"; operands: Expression[] }
  | { type: "or"; operands: Expression[] };
