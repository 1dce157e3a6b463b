// Groups `LogStore` calls into one record: those made in one turn of the event loop, or during the previous sync.
import type { OperationalError } from "../../../src/types/error.ts";
import type { LogState, Operation } from "./log-record.ts";

/** The calls that share one record. */
export interface CallGroup {
  operations: Operation[];
  payloadBytes: number;
  /** Only groups without entries may use the reserved space. */
  hasEntries: boolean;
  hasReset: boolean;
  /** The highest entry index since the group's last reset; 0 if there is none. */
  lastIndex: number;
  /** The log's state after this group. */
  state: LogState;
  /** True once its record is being written: it takes no more calls. */
  isClosed: boolean;
  promise: Promise<void>;
  resolve: () => void;
  reject: (error: OperationalError) => void;
}

/** The state of a new, empty log. */
export function emptyState(): LogState {
  return { hardState: null, base: { index: 0, term: 0 }, last: 0 };
}

/** Creates an empty group that follows `state`. */
export function newGroup(state: LogState): CallGroup {
  const { promise, resolve, reject } = Promise.withResolvers<void>();
  const after = { hardState: state.hardState, base: state.base, last: state.last };
  return {
    operations: [],
    payloadBytes: 0,
    hasEntries: false,
    hasReset: false,
    lastIndex: 0,
    state: after,
    isClosed: false,
    promise,
    resolve,
    reject,
  };
}

/** Adds an operation whose payload size is `bytes`. */
export function addToGroup(group: CallGroup, operation: Operation, bytes: number): void {
  group.operations.push(operation);
  group.payloadBytes += bytes;
  const { state } = group;
  switch (operation.type) {
    case "append": {
      const { entries, hardState } = operation.batch;
      if (hardState !== null) state.hardState = { term: hardState.term, vote: hardState.vote };
      const last = entries.at(-1);
      if (last === undefined) return;
      group.hasEntries = true;
      state.last = last.index;
      group.lastIndex = Math.max(group.lastIndex, last.index);
      return;
    }
    case "reset":
      state.last = operation.index;
      group.hasReset = true;
      group.lastIndex = 0;
      state.base = { index: operation.index, term: operation.term };
      return;
    case "base":
      state.base = { index: operation.index, term: operation.term };
      return;
    case "seal":
  }
}
