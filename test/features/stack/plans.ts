// Plans that are written by hand, for the tests of reports and of their impact.
import type { Body, Change, Kind, StackPlan } from "../../../src/features/stack/types.ts";

export const change = (
  kind: Kind,
  name: string,
  before: Body | null,
  after: Body | null,
  more: Partial<Change> = {},
): Change => ({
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

export const planOf = (changes: Change[]): StackPlan => ({
  stack: "infra",
  env: "",
  datacenter: "dc1",
  changes,
  notes: [],
  stops: [],
});
