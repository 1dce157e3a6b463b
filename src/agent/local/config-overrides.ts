// A service or check from the configuration can be removed or replaced through the API. On a machine, that holds until
// a reload or a restart. An agent that sleeps, as on a Worker, applies its configuration at every wake-up, which would
// undo the change. So it keeps one row that lists what was removed.
import { sha256 } from "@noble/hashes/sha2.js";
import type { AgentConfig } from "../../config/agent-config.ts";
import type { StoredTable, TableStorage } from "../../platform.ts";
import { text, utf8 } from "../../util/bytes.ts";
import { stringifyJson } from "../../util/json.ts";
import type { LocalChange, LocalState } from "./local-state.ts";
import type { LocalCheckRegistration, LocalServiceRegistration } from "./registration.ts";

/** The registrations that a configuration asks for. */
export interface Configured {
  readonly services: readonly LocalServiceRegistration[];
  readonly checks: readonly (LocalCheckRegistration & { token: string })[];
}

/** Replacements are not listed, because they are persisted like any registration. */
interface Row {
  /** A hash of the configured definitions that the removals apply to. "" if there are no definitions. */
  readonly hash: string;
  readonly services: readonly string[];
  readonly checks: readonly string[];
}

type Definitions = Pick<AgentConfig, "services" | "checks">;

const hashOf = ({ services, checks }: Definitions): string =>
  services.length + checks.length === 0 ? "" : sha256(utf8(stringifyJson([services, checks]))).toHex();

/** The overrides of one agent. */
export class ConfigOverrides {
  readonly #table: StoredTable;
  #row: Row;
  #configured = { services: new Set<string>(), checks: new Set<string>() };

  constructor(tables: TableStorage, local: LocalState) {
    this.#table = tables.table("local-config");
    const bytes = this.#table.get("");
    this.#row = bytes === undefined ? { hash: "", services: [], checks: [] } : (JSON.parse(text(bytes)) as Row);
    local.subscribe((change) => this.#changed(change));
  }

  /**
   * True if these same definitions have been applied before, so that the changes made through the API since then still
   * hold.
   */
  holdFor(definitions: Definitions): boolean {
    return this.#row.hash === hashOf(definitions);
  }

  /** Leaves out what was removed, and the checks that were replaced. A replaced service may still have its checks. */
  remaining({ services, checks }: Configured, replacedChecks: ReadonlySet<string>): Configured {
    const row = this.#row;
    const stays = ({ id, serviceId }: LocalCheckRegistration): boolean =>
      !replacedChecks.has(id) && !row.checks.includes(id) && !row.services.includes(serviceId);
    return {
      services: services
        .filter(({ service }) => !row.services.includes(service.ID || service.Service))
        .map((service) => ({ ...service, checks: service.checks.filter(stays) })),
      checks: checks.filter(stays),
    };
  }

  /** Records the removals of these from now on. */
  watch({ services, checks }: Configured): void {
    this.#configured = {
      services: new Set(services.map(({ service }) => service.ID || service.Service)),
      checks: new Set([...checks, ...services.flatMap((service) => service.checks)].map(({ id }) => id)),
    };
  }

  /** These definitions have been applied in full. */
  reset(definitions: Definitions): void {
    this.#write({ hash: hashOf(definitions), services: [], checks: [] });
  }

  #changed(change: LocalChange): void {
    if (change.type === "check-status") return;
    const { type, id } = change;
    const kind = type === "service-set" || type === "service-removed" ? "services" : "checks";
    if (!this.#configured[kind].has(id)) return;
    const ids = this.#row[kind];
    if (!("record" in change)) {
      if (change.persist && !ids.includes(id)) this.#write({ ...this.#row, [kind]: [...ids, id] });
    } else if (change.record.source === "local" && ids.includes(id)) {
      // A registration that had removed it was rolled back.
      this.#write({ ...this.#row, [kind]: ids.filter((other) => other !== id) });
    }
  }

  #write(row: Row): void {
    this.#table.set("", utf8(JSON.stringify(row)), 0);
    this.#row = row;
  }
}
