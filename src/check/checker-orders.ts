// Plain-data messages between an agent and the checkers that run checks on its behalf. The two sides may run different
// versions for a few minutes after a deployment, so they ignore anything that they do not recognise.
import type { CheckStatus } from "../types/records.ts";
import type { CheckSpec } from "./spec.ts";

/** Maximum number of checks per checker. */
export const CHECKER_TASKS_MAX = 200;

/** A check to run. A higher revision replaces a lower one. */
export interface CheckerTask {
  id: string;
  revision: number;
  spec: CheckSpec;
}

/** Agent to checker: changes to the task list. An empty order only requests the current state. */
export interface CheckerOrder {
  set: CheckerTask[];
  /** Removes each task if its revision is no higher than the one given. */
  remove: { id: string; revision: number }[];
}

/** Checker to agent: the full task list after applying the order. */
export interface CheckerAnswer {
  tasks: {
    id: string;
    revision: number;
    /** Time since the last run ended; null before the first run. */
    agoMs: number | null;
  }[];
}

/** Checker to agent: a check's first result, or a change of status. */
export interface CheckerReport {
  id: string;
  revision: number;
  status: CheckStatus;
  output: string;
}

/** Agent to checker: confirms that the reports were recorded. */
export interface CheckerReceipt {
  /** Checks that the checker should stop running. */
  gone: string[];
}
