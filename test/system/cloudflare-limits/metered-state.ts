// An object's state, whose storage counts rows and obeys the caps. The counts are those of workerd's own cursors.
import type { ObjectState, DurableStorage, SqlCursor } from "../../../runtimes/cloudflare/object-state.ts";
import type { Account } from "./account.ts";

/** At the cap, every other statement is refused, even if it would change nothing. SQLite calls them all writes. */
const READ_ONLY = /^\s*SELECT\b/i;

/** Returns `target` with some members replaced. Its own methods still get it as `this`, as workerd demands. */
export function replacing<T extends object>(target: T, members: Partial<T>): T {
  return new Proxy(target, {
    get(_, name) {
      if (name in members && name !== "constructor") return members[name as keyof T];
      const member = target[name as keyof T];
      return typeof member === "function" ? member.bind(target) : member;
    },
  });
}

/** Wraps an object's state. */
export function meteredState(state: ObjectState, account: Account): ObjectState {
  const { storage } = state;
  const writeRow = async (write: () => Promise<void>): Promise<void> => {
    account.require("rowsWritten");
    account.usage.rowsWritten += 1;
    account.usage.alarmWrites += 1;
    await write();
  };
  const metered: Partial<DurableStorage> = {
    sql: replacing(storage.sql, {
      exec(query, ...bindings) {
        account.require(READ_ONLY.test(query) ? "rowsRead" : "rowsWritten");
        return meteredCursor(storage.sql.exec(query, ...bindings), account);
      },
    }),
    async getAlarm() {
      account.require("rowsRead");
      account.usage.rowsRead += 1;
      return storage.getAlarm();
    },
    setAlarm: (at) => writeRow(() => storage.setAlarm(at)),
    deleteAlarm: () => writeRow(() => storage.deleteAlarm()),
  };
  return replacing(state, { storage: replacing(storage, metered) });
}

/** A cursor reads its rows as they are taken. */
function meteredCursor(cursor: SqlCursor, account: Account): SqlCursor {
  let read = 0;
  let written = 0;
  const count = (): void => {
    account.usage.rowsRead += cursor.rowsRead - read;
    account.usage.rowsWritten += cursor.rowsWritten - written;
    [read, written] = [cursor.rowsRead, cursor.rowsWritten];
  };
  function* counted<T>(rows: Iterable<T>): Generator<T> {
    for (const row of rows) {
      count();
      yield row;
    }
    count();
  }
  count();
  return replacing(cursor, {
    raw: () => counted(cursor.raw()),
    toArray: () => [...counted(cursor)],
    [Symbol.iterator]: () => counted(cursor),
  });
}
