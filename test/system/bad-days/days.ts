// The table of bad days.
import { ADDRESS_DAYS } from "./address-days.ts";
import { ALERT_DAYS } from "./alert-days.ts";
import { DATACENTER_DAYS } from "./datacenter-days.ts";
import type { Day } from "./day.ts";
import { DISK_DAYS } from "./disk-days.ts";
import { DOCTOR_DAYS } from "./doctor-days.ts";
import { JOIN_DAYS } from "./join-days.ts";
import { MANUAL_DAYS } from "./manual-days.ts";
import { REBUILD_DAYS } from "./rebuild-days.ts";
import { REQUEST_DAYS } from "./request-days.ts";
import { START_DAYS } from "./start-days.ts";

export const DAYS: readonly Day[] = [
  ...MANUAL_DAYS,
  ...START_DAYS,
  ...JOIN_DAYS,
  ...REQUEST_DAYS,
  ...DATACENTER_DAYS,
  ...ADDRESS_DAYS,
  ...ALERT_DAYS,
  ...DOCTOR_DAYS,
  ...DISK_DAYS,
  ...REBUILD_DAYS,
];

/** The runner makes a job of each, so that the days wait side by side. @public */
export const TITLES: readonly string[] = DAYS.map(({ title }) => title);
