// Each stack has a ledger, which lists the records that it owns. This finds the other stacks whose ledgers list a
// record, in this datacenter or in another.
import { identityOf } from "../folder/layer.ts";
import { type LedgerEntry, isSecretEntry, type Ledger, namedBy } from "../ledger.ts";
import { idOf, type Named } from "../types.ts";
import { type SiblingDatacenters, isGlobal } from "./datacenters.ts";

/** A stack in one datacenter. */
export interface OwningStack {
  readonly stack: string;
  readonly datacenter: string;
}

/** All ledgers, as one stack sees them. */
export class Owners {
  readonly #me: OwningStack;
  readonly #primary: string;
  readonly #own = new Set<string>();
  readonly #rivals = new Map<string, OwningStack>();
  readonly #secrets = new Map<string, LedgerEntry>();

  constructor(me: OwningStack, ledger: Ledger, { primary, ledgers }: SiblingDatacenters) {
    this.#me = me;
    this.#primary = primary;
    const others = [...ledgers].sort(([a], [b]) => (this.#precedes(a, b) ? -1 : 1));
    for (const [datacenter, each] of [[me.datacenter, ledger] as const, ...others])
      for (const { stack, id, entry } of each.all) {
        const named = namedBy(id);
        const isHere = datacenter === me.datacenter;
        const key = identityOf(named);
        // Keys may be replicated, so a secret counts wherever it was applied.
        if (isSecretEntry(entry) && !this.#secrets.has(key)) this.#secrets.set(key, entry);
        if (entry.Released || !(isHere || isGlobal(named))) continue;
        if (isHere && stack === me.stack) this.#own.add(id);
        else if (!this.#rivals.has(key)) this.#rivals.set(key, { stack, datacenter });
      }
  }

  /** Another stack that lists the record. */
  rivalFor(named: Named): OwningStack | undefined {
    return this.#rivals.get(identityOf(named));
  }

  /** The other stack that owns the record. Version 0.3.0 let two datacenters list one, so they have an order. */
  ownerOf(named: Named): OwningStack | undefined {
    const rival = this.rivalFor(named);
    const isMine = this.#own.has(idOf(named)) && !(rival && this.#precedes(rival.datacenter, this.#me.datacenter));
    return isMine ? undefined : rival;
  }

  /** The entry by which any stack says that the record holds a secret. */
  secretIn(named: Named): LedgerEntry | undefined {
    return this.#secrets.get(identityOf(named));
  }

  #precedes(a: string, b: string): boolean {
    return b !== this.#primary && (a === this.#primary || a < b);
  }
}
