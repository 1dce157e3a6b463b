// Turns tokens into rule sets. Each policy is parsed once, and tokens with equal rules share one rule set. Entries are
// found by content, so a changed policy needs no invalidation.
import { TwoGenerationCache } from "../util/two-generation-cache.ts";
import { type ParsedPolicy, parsePolicy } from "./policy.ts";
import { RuleSet, type RuleSettings } from "./rule-set.ts";
import { ruleSources, type TokenRecords } from "./rule-sources.ts";

/** Each block of this many characters counts as one extra cache entry, so large policies cannot fill the memory. */
const CHARACTERS_PER_ENTRY = 1024;

interface Parsed {
  /** Replaces the policy's text in the cache keys of rule sets. A serial is never reused. */
  readonly serial: number;
  readonly policy: ParsedPolicy;
  readonly characters: number;
}

interface Compiled {
  readonly rules: RuleSet;
  readonly characters: number;
}

const weigh = ({ characters }: Parsed | Compiled): number => 1 + Math.floor(characters / CHARACTERS_PER_ENTRY);

/** A bounded cache of parsed policies and compiled rule sets. */
export class RuleCache {
  readonly #byText: TwoGenerationCache<string, Parsed>;
  readonly #byCombination: TwoGenerationCache<string, Compiled>;
  readonly #byFingerprint: TwoGenerationCache<string, Compiled>;
  #serial = 0;

  constructor(entriesMax = 4096) {
    this.#byText = new TwoGenerationCache<string, Parsed>(entriesMax, undefined, weigh);
    this.#byCombination = new TwoGenerationCache<string, Compiled>(entriesMax, undefined, weigh);
    this.#byFingerprint = new TwoGenerationCache<string, Compiled>(entriesMax, undefined, weigh);
  }

  /**
   * The rule set of a token in a datacenter. This walks the token's links, so keep the result between requests.
   * @throws OperationalError `refused` if a policy does not parse, because skipping that policy could drop a `deny`.
   */
  forToken(records: TokenRecords, datacenter: string, settings: RuleSettings): RuleSet {
    return this.compile(
      ruleSources(records, datacenter).map((source) => source.rules),
      settings,
    );
  }

  /** The rule set for the texts of some policies. @throws OperationalError `refused` */
  compile(texts: readonly string[], settings: RuleSettings): RuleSet {
    const parsed = [...new Set(texts)].map((text) => this.#parse(text));
    const serials = parsed.map(({ serial }) => serial).sort((a, b) => a - b);
    const key = `${settings.defaultPolicy} ${settings.enableKeyListPolicy} ${serials.join()}`;
    const cached = this.#byCombination.get(key);
    if (cached !== undefined) return cached.rules;

    const fresh = new RuleSet(
      parsed.map(({ policy }) => policy),
      settings,
    );
    const compiled: Compiled = {
      rules: this.#byFingerprint.get(fresh.fingerprint)?.rules ?? fresh,
      characters: parsed.reduce((sum, { characters }) => sum + characters, 0),
    };
    this.#byFingerprint.set(fresh.fingerprint, compiled);
    this.#byCombination.set(key, compiled);
    return compiled.rules;
  }

  /** The rules of one policy. @throws OperationalError `refused` */
  parsed(text: string): ParsedPolicy {
    return this.#parse(text).policy;
  }

  #parse(text: string): Parsed {
    let parsed = this.#byText.get(text);
    if (parsed === undefined) {
      this.#serial += 1;
      parsed = { serial: this.#serial, policy: parsePolicy(text), characters: text.length };
      this.#byText.set(text, parsed);
    }
    return parsed;
  }
}
