// What the parts of alerts share.
import type { Agent } from "../../../agent/agent.ts";
import type { Logger } from "../../../agent/telemetry/logger.ts";
import type { AlertsConfig } from "../../../config/alerts.ts";
import type { StoredTimes } from "../../../host/stored-times.ts";
import type { StoredTable } from "../../../platform.ts";
import type { AlertRecord, AlertSent } from "../../../state/commands/alert.ts";
import type { StateStore } from "../../../state/store.ts";
import type { Counter } from "../../../util/metric-instruments.ts";
import type { Absences } from "../logic/absences.ts";

/** The server that sends alerts. */
export interface AlertHost {
  readonly agent: Agent;
  readonly log: Logger;
  /** Messages that were dropped from a full queue. */
  readonly dropped: Counter;
  readonly absences: Absences;
  /** A reload replaces them. */
  settings: AlertsConfig;
}

/** A store in which alerts and their messages are kept. */
export interface AlertStore {
  state(): StateStore;
  /** @throws OperationalError */
  write(command: AlertRecord | AlertSent): Promise<unknown>;
  /** Keeps deadlines while the server sleeps. Null if it never does. */
  readonly times: StoredTimes | null;
  /** Keeps the latest attempt for each receiver while the server sleeps. */
  readonly attempts?: StoredTable | undefined;
  /** Replaces the setting `after`. */
  readonly afterMs?: number;
}
