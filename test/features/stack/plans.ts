// Plans that are written by hand, for the tests of reports and of their impact.
import type { RecordBody, PlannedChange, RecordKindName, StackPlan } from "../../../src/features/stack/types.ts";

export const change = (
  kind: RecordKindName,
  name: string,
  before: RecordBody | null,
  after: RecordBody | null,
  more: Partial<PlannedChange> = {},
): PlannedChange => ({
  kind,
  name,
  action: before === null ? "add" : after === null ? "delete" : "change",
  before,
  after,
  isSecret: false,
  isAdopted: false,
  isChangedByHand: false,
  notes: [],
  ...more,
});

export const planOf = (changes: PlannedChange[]): StackPlan => ({
  stack: "infra",
  env: "",
  datacenter: "dc1",
  changes,
  notes: [],
  stops: [],
});
