// The table of bad days.
import { ALERT_DAYS } from "./alert-days.ts";
import type { Day } from "./day.ts";
import { DOCTOR_DAYS } from "./doctor-days.ts";
import { JOIN_DAYS } from "./join-days.ts";
import { MANUAL_DAYS } from "./manual-days.ts";
import { REBUILD_DAYS } from "./rebuild-days.ts";
import { START_DAYS } from "./start-days.ts";

export const DAYS: readonly Day[] = [
  ...MANUAL_DAYS,
  ...START_DAYS,
  ...JOIN_DAYS,
  ...ALERT_DAYS,
  ...DOCTOR_DAYS,
  ...REBUILD_DAYS,
];
