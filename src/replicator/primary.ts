// Replicates the record that says which datacenter is the primary. Every datacenter asks all the others, so a change of
// primary spreads over any working link. A record is accepted only if it is newer than the local one. It must also come
// from the current primary, or have the same `Family`.
import { federationGet } from "../endpoint/federation.ts";
import { isNewer } from "../state/primary.ts";
import type { Federation, Primary } from "../types/records.ts";
import type { ReplicatedKind, ReplicationPlan } from "./replicated-kind.ts";
import type { RemoteQuery, QuestionAnswer } from "./remote-queries.ts";

/** How this datacenter reacts to another datacenter's record. */
export type PrimaryBatch =
  /** Adopt the record. */
  | { type: "follow"; primary: Primary }
  /** The primary, `from`, has stepped down in favour of this datacenter. */
  | { type: "take-over"; primary: Primary; from: string };

/** The local view of the primary. */
export interface PrimaryHere {
  readonly datacenter: string;
  /** The stored primary, or else the configured one with epoch 0. */
  primary(): Primary;
}

/** Decides what to do when `from` reports `told` as the primary. Returns null to ignore the report. */
export function primaryBatch(here: PrimaryHere, from: string, told: Primary | null): PrimaryBatch | null {
  if (told === null) return null;
  const known = here.primary();
  const isBelieved = told.Family === known.Family || from === known.Datacenter;
  if (!isBelieved || !isNewer(told, known)) return null;
  if (told.Datacenter !== here.datacenter) return { type: "follow", primary: told };
  // Take over only from the old primary, since only it has every write up to its step-down.
  return from === told.From ? { type: "take-over", primary: told, from } : null;
}

/** Watches the primary record of one other datacenter. */
export class PrimaryKind implements ReplicatedKind<RemoteQuery, QuestionAnswer, PrimaryBatch> {
  readonly #here: PrimaryHere;
  readonly #from: string;
  #index = 0;

  constructor(here: PrimaryHere, from: string) {
    this.#here = here;
    this.#from = from;
  }

  begin(): void {
    this.#index = 0;
  }

  question(): RemoteQuery {
    const question: RemoteQuery<null, Federation | null> = {
      datacenter: this.#from,
      endpoint: federationGet,
      args: null,
      index: this.#index,
    };
    return question as RemoteQuery;
  }

  plan({ value, index }: QuestionAnswer): ReplicationPlan<PrimaryBatch> {
    const batch = primaryBatch(this.#here, this.#from, (value as Federation | null)?.Primary ?? null);
    this.#index = index;
    return { batch, next: batch === null ? "wait" : "plan", index };
  }
}
