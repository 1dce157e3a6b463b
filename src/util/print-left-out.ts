// Prints what a conversion could not carry over.
import type { LeftOut } from "../types/left-out.ts";
import { quote } from "./quote.ts";

/** One line for each kind, such as `peerings: 2 ("east", "west")`. */
export function leftOutLines(list: readonly LeftOut[]): string[] {
  return list.map(({ What, Count, Names }) => {
    const names = [...Names.map(quote), ...(Count > Names.length ? ["..."] : [])];
    return `${What}: ${Count}${Names.length === 0 ? "" : ` (${names.join(", ")})`}`;
  });
}
