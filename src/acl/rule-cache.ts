// Turns tokens into rule sets. Each policy is parsed once, and tokens with equal rules share one rule set. Entries are
// found by content, so a changed policy needs no invalidation.
import { SharedWork, type Work } from "../util/interruptible-work.ts";
import { TwoGenerationCache } from "../util/two-generation-cache.ts";
import { FEW_IDENTITIES, identityCount, identityLists, ManyIdentities } from "./many-identities.ts";
import { type ParsedPolicy, parsePolicy } from "./policy.ts";
import { RuleSet, type RuleSettings } from "./rule-set.ts";
import { linkedRoles, ruleSources, type TokenRecords, withoutIdentities } from "./rule-sources.ts";

/** Each block of this many characters counts as one extra cache entry, so large policies cannot fill the memory. */
const CHARACTERS_PER_ENTRY = 1024;
/** A name in `ManyIdentities` takes about as much memory as this much of a policy. */
const IDENTITY_CHARACTERS = 8;
/** Up to this many identities are collected in one turn. */
const IDENTITIES_AT_ONCE = 8192;

/** The `ManyIdentities` of a token, which may still be being built over several turns. */
interface Collected {
  readonly key: string;
  readonly work: SharedWork<ManyIdentities>;
  readonly characters: number;
}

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

const weigh = ({ characters }: Parsed | Compiled | Collected): number =>
  1 + Math.floor(characters / CHARACTERS_PER_ENTRY);

/** A bounded cache of parsed policies and compiled rule sets. */
export class RuleCache {
  readonly #byText: TwoGenerationCache<string, Parsed>;
  readonly #byCombination: TwoGenerationCache<string, Compiled>;
  readonly #byFingerprint: TwoGenerationCache<string, Compiled>;
  readonly #byLists: TwoGenerationCache<string, Collected>;
  /** A stored list of identities never changes, so a serial can stand for it. */
  readonly #lists = new WeakMap<object, number>();
  #serial = 0;

  constructor(entriesMax = 4096) {
    this.#byText = new TwoGenerationCache<string, Parsed>(entriesMax, undefined, weigh);
    this.#byCombination = new TwoGenerationCache<string, Compiled>(entriesMax, undefined, weigh);
    this.#byFingerprint = new TwoGenerationCache<string, Compiled>(entriesMax, undefined, weigh);
    this.#byLists = new TwoGenerationCache<string, Collected>(entriesMax, undefined, weigh);
  }

  /** Work that makes the next `forToken` for these records quick. Null if that is quick anyway. */
  prepare(records: TokenRecords, datacenter: string): Work<void> | null {
    const collected = this.#collected(records, datacenter, IDENTITIES_AT_ONCE);
    return collected === null || collected.work.isDone ? null : this.#prepare(collected);
  }

  /**
   * The rule set of a token in a datacenter. This walks the token's links, so keep the result between requests.
   * @throws OperationalError `refused` if a policy does not parse, because skipping that policy could drop a `deny`.
   */
  forToken(records: TokenRecords, datacenter: string, settings: RuleSettings): RuleSet {
    const many = this.#collected(records, datacenter, FEW_IDENTITIES)?.work.value ?? null;
    return this.compile(
      ruleSources(many === null ? records : withoutIdentities(records), datacenter).map((source) => source.rules),
      settings,
      many,
    );
  }

  /** The rule set for the texts of some policies. @throws OperationalError `refused` */
  compile(texts: readonly string[], settings: RuleSettings, many: ManyIdentities | null = null): RuleSet {
    const parsed = [...new Set(texts)].map((text) => this.#parse(text));
    const serials = parsed.map(({ serial }) => serial).sort((a, b) => a - b);
    const key = `${settings.defaultPolicy} ${settings.enableKeyListPolicy} ${serials.join()} ${many?.digest ?? ""}`;
    const cached = this.#byCombination.get(key);
    if (cached !== undefined) return cached.rules;

    const fresh = new RuleSet(
      parsed.map(({ policy }) => policy),
      settings,
      many,
    );
    const compiled: Compiled = {
      rules: this.#byFingerprint.get(fresh.fingerprint)?.rules ?? fresh,
      characters: parsed.reduce((sum, { characters }) => sum + characters, (many?.count ?? 0) * IDENTITY_CHARACTERS),
    };
    this.#byFingerprint.set(fresh.fingerprint, compiled);
    this.#byCombination.set(key, compiled);
    return compiled.rules;
  }

  /** The rules of one policy. @throws OperationalError `refused` */
  parsed(text: string): ParsedPolicy {
    return this.#parse(text).policy;
  }

  *#prepare(collected: Collected): Work<void> {
    yield* collected.work.join();
    // Other tokens may have pushed the entry out of the cache during the work.
    this.#byLists.set(collected.key, collected);
  }

  /** Null if the token has no more than `few` identities. */
  #collected(records: TokenRecords, datacenter: string, few: number): Collected | null {
    const owners = [records.token, ...linkedRoles(records)];
    const count = identityCount(owners);
    if (count <= few) return null;
    const serials = identityLists(owners).map(
      (list) => this.#lists.get(list) ?? this.#lists.set(list, (this.#serial += 1)).get(list),
    );
    const key = `${serials.join()} ${datacenter}`;
    let collected = this.#byLists.get(key);
    if (collected === undefined) {
      const work = new SharedWork(ManyIdentities.of(owners, datacenter));
      this.#byLists.set(key, (collected = { key, work, characters: count * IDENTITY_CHARACTERS }));
    }
    return collected;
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
