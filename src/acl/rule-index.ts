// Finds the rule that applies to a name, among the merged rules of one resource. Lookups allocate nothing, unless
// there are `NamedRules`.
import { mergePolicies, type Rule } from "./policy.ts";
import type { Access } from "./rights.ts";

interface Prefix {
  readonly rule: Rule;
  /** The longest other prefix that this one starts with. */
  readonly parent: Prefix | undefined;
}

/**
 * Rules for exact names that are made on demand, for a token with very many identities. They differ only in their
 * names, so `sample` shows the access and rank of all.
 */
export interface NamedRules {
  readonly sample: Rule;
  forName(name: string): Rule | undefined;
  names(): Iterable<string>;
}

/** True if the rule gives the access. */
export function grants({ disposition }: Rule, access: Access): boolean {
  return disposition === access || disposition === "write" || (disposition === "list" && access === "read");
}

/** Only A-Z, as in the store. */
const lowerCase = (name: string): string => name.replace(/[A-Z]+/g, (letters) => letters.toLowerCase());

/** The rules of one resource. Each lookup returns undefined if the default policy decides. */
export class RuleIndex {
  readonly #rules: readonly Rule[];
  readonly #exact = new Map<string, Rule>();
  readonly #prefixes: Prefix[] = [];
  readonly #named: NamedRules | undefined;
  /** The rules that deny or allow writing, with their names in lower case. Built when it is first needed. */
  #folded: RuleIndex | undefined;

  /** @param rules in the order that `mergePolicies` returns. */
  constructor(rules: readonly Rule[], named?: NamedRules) {
    this.#named = named;
    this.#rules = rules.map((rule) =>
      named === undefined || rule.isPrefix || rule.rank >= named.sample.rank
        ? rule
        : (named.forName(rule.name) ?? rule),
    );
    for (const rule of this.#rules) {
      if (rule.isPrefix) this.#prefixes.push({ rule, parent: this.#longestPrefix(rule.name) });
      else this.#exact.set(rule.name, rule);
    }
  }

  /** The exact rule for a name, or else the rule with the longest prefix. */
  forName(name: string): Rule | undefined {
    return this.#exact.get(name) ?? this.#named?.forName(name) ?? this.#longestPrefix(name)?.rule;
  }

  /** The rule that denies a name if case is ignored. Only a narrower rule that allows writing lifts it. */
  denialInAnyCase(name: string): Rule | undefined {
    if (this.#folded === undefined) {
      const rules = this.#rules.filter(({ disposition }) => disposition === "deny" || disposition === "write");
      const folded = rules.map((rule) => ({ ...rule, name: lowerCase(rule.name) }));
      this.#folded = new RuleIndex(mergePolicies([folded]), this.#named);
    }
    const rule = this.#folded.forName(lowerCase(name));
    if (rule?.disposition !== "deny") return undefined;
    // Named rules are not folded, and a rule for the exact name is narrower than any prefix.
    return rule.isPrefix && this.#named?.forName(name) !== undefined ? undefined : rule;
  }

  /** The deciding rule for access to all names under a prefix. If any rule there denies access, it wins. */
  forEvery(prefix: string, access: Access): Rule | undefined {
    return this.#firstUnder(prefix, access, false) ?? this.#longestPrefix(prefix)?.rule;
  }

  /** The deciding rule for access to at least one name. If any rule grants access, it wins. */
  forAny(access: Access): Rule | undefined {
    return this.#firstUnder("", access, true) ?? this.#longestPrefix("")?.rule;
  }

  #firstUnder(prefix: string, access: Access, isGranted: boolean): Rule | undefined {
    for (let at = 0; at < this.#rules.length; at += 1) {
      const rule = this.#rules[at]!;
      if (grants(rule, access) === isGranted && rule.name.startsWith(prefix)) return rule;
    }
    const named = this.#named;
    if (named !== undefined && grants(named.sample, access) === isGranted)
      for (const name of named.names())
        if (name.startsWith(prefix) && !this.#exact.has(name)) return named.forName(name);
    return undefined;
  }

  /** Every prefix of `name` is also a prefix of the last entry that sorts at or before `name`. */
  #longestPrefix(name: string): Prefix | undefined {
    let found: Prefix | undefined;
    let low = 0;
    let high = this.#prefixes.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      const candidate = this.#prefixes[middle]!;
      if (candidate.rule.name <= name) {
        found = candidate;
        low = middle + 1;
      } else {
        high = middle;
      }
    }
    while (found !== undefined && !name.startsWith(found.rule.name)) found = found.parent;
    return found;
  }
}
