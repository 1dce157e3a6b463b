// Makes a double click one action. The first click often changes the page, so the second would press whatever has
// moved under the pointer: the next notice's Undo, or the Delete of the whole folder.

/** The usual limits of a double click. A browser counts them too, but not on every touch screen. */
const DOUBLE_MS = 500;
const DOUBLE_PIXELS = 8;

/** A control that only turns a page has `data-repeats`, and may be clicked as fast as one likes. */
const isGuarded = (target: EventTarget | null): boolean =>
  target instanceof HTMLDialogElement || !!(target as Element).closest?.(":is(button, a):not([data-repeats])");

function swallow(event: Event): void {
  event.preventDefault();
  event.stopImmediatePropagation();
}

export function ignoreSecondClicks(): void {
  let last: MouseEvent | undefined;
  const isNear = ({ clientX, clientY }: MouseEvent): boolean =>
    last !== undefined && Math.hypot(clientX - last.clientX, clientY - last.clientY) <= DOUBLE_PIXELS;
  const isSecond = (event: MouseEvent): boolean =>
    event.detail > 1 || (isNear(event) && event.timeStamp - last!.timeStamp < DOUBLE_MS);
  const onMouse = (event: MouseEvent): void => {
    // The keyboard and scripts click without a pointer.
    if (event.detail === 0) return;
    if (isSecond(event) && isGuarded(event.target)) swallow(event);
    else if (event.type === "click") last = event;
  };
  // A dialog closes as soon as the button goes down beside it.
  addEventListener("mousedown", onMouse, true);
  addEventListener("click", onMouse, true);
  addEventListener("mousemove", (event) => void (isNear(event) || (last = undefined)));
  // A held Enter clicks again and again, also on the button of a dialog that it has just opened.
  addEventListener(
    "keydown",
    (event) => void (event.repeat && event.key === "Enter" && isGuarded(event.target) && swallow(event)),
    true,
  );
}
