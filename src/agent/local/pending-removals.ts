// The services or checks that the agent has removed, and that it still has to deregister from the catalog.
import type { DefinitionSource } from "./registration.ts";

/** A token, or "" for the agent's fallback for that source. */
export interface RemovalToken {
  readonly token: string;
  readonly source: DefinitionSource;
}

/** One removal from the catalog. */
export interface Removal {
  /** The checks of a removed service. Deregistering the service removes them too. */
  readonly checkIds: readonly string[];
  /** The tokens to try if the servers refuse the agent token. They serve this removal alone. */
  readonly by: readonly RemovalToken[];
}

/** Removals by ID. */
export class PendingRemovals extends Map<string, Removal> {
  /** Called after a removal that has tokens was added, or has ended. */
  changed: ((id: string, removal: Removal | null) => void) | null = null;

  override set(id: string, removal: Removal): this {
    super.set(id, removal);
    if (removal.by.length > 0) this.changed?.(id, removal);
    return this;
  }

  override delete(id: string): boolean {
    if (this.get(id)?.by.length) this.changed?.(id, null);
    return super.delete(id);
  }

  /** Adds what a comparison has found in the catalog. A removal that is known keeps its tokens. */
  found(id: string, checkIds: readonly string[] = []): void {
    super.set(id, { checkIds, by: this.get(id)?.by ?? [] });
  }
}

/** The token of a request, as the only one of a removal. */
export const byCaller = (token: string): RemovalToken[] => [{ token, source: "remote" }];
