// The switch of a key whose value is `true` or `false`.
import { useRef } from "preact/hooks";
import { writeKeys } from "../data/key-writes.ts";
import { notifyError } from "../data/notices.ts";
import { canWrite } from "../data/rights.ts";
import { flipped, type KeyEntry, textOf, valueOf } from "../model/keys.ts";

/** Shows the stored value, so it moves only once the write has been made. */
export function KeySwitch({ of }: { of: KeyEntry }) {
  // A second click on the same version could only fail.
  const written = useRef(0);
  const next = flipped(textOf(of.Value) ?? "");
  if (next === null || !canWrite("key", of.Key)) return null;
  const flip = (): void => {
    if (written.current === of.ModifyIndex) return;
    written.current = of.ModifyIndex;
    const after = { Value: valueOf(next), Flags: of.Flags };
    writeKeys(`Set ${of.Key} to ${next.trim()}`, [{ key: of.Key, before: of, after }]).catch((error) => {
      written.current = 0;
      notifyError(error);
    });
  };
  return (
    <button
      type="button"
      class="switch"
      role="switch"
      aria-label={of.Key}
      aria-checked={next.trim() === "false"}
      onClick={flip}
    />
  );
}
