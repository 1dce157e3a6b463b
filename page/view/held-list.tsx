// A short list whose rows may differ in height. As in a table, they stay in place under the pointer.
import type { ComponentChildren } from "preact";
import { useHeld } from "./held.ts";
import { Waiting } from "./table.tsx";

interface Props<T> {
  rows: readonly T[];
  keyOf(row: T): unknown;
  children(row: T): ComponentChildren;
}

export function HeldList<T>({ rows: items, keyOf, children }: Props<T>) {
  const { rows, waiting, classOf } = useHeld(items, keyOf);
  return (
    <div data-list>
      <Waiting amount={waiting} what="row" />
      <ul class="entries">
        {rows.map((row) => (
          <li key={keyOf(row)} class={classOf(row)}>
            {children(row)}
          </li>
        ))}
      </ul>
    </div>
  );
}
