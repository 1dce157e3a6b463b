// Sizes a table's columns by their content. The browser's automatic layout would move them at each scroll and
// keystroke, because only some rows are drawn.
import { columnWidths, sum } from "../model/table-layout.ts";

/** The classes that have a width in the style sheet. */
const FIXED = ".xs, .s, .m, .l, .two";
const widthOf = (element: Element): number => element.getBoundingClientRect().width;

/** `widest` remembers what each column has needed, by its title. */
export function fitColumns(box: HTMLElement, widest: Map<string | null, number>): void {
  const heads = [...box.querySelectorAll("th")].filter((head) => head.offsetParent);
  const flexible = heads.filter((head) => !head.matches(FIXED));
  // If the box shrank while it is measured, the window would scroll.
  box.style.height = `${box.offsetHeight}px`;
  box.classList.add("measured");
  for (const head of heads) head.style.width = "";
  const needs = flexible.map((head) => {
    const width = Math.max(Math.ceil(widthOf(head)) + 1, widest.get(head.textContent) ?? 0);
    widest.set(head.textContent, width);
    return { width, mayCut: head.matches(".cut, .tags") };
  });
  box.classList.remove("measured");
  const widths = columnWidths(needs, sum(flexible.map(widthOf)));
  const whole = widthOf(box);
  // The first column takes the rest.
  for (const [at, head] of flexible.entries()) if (at > 0) head.style.width = `${(100 * widths[at]!) / whole}%`;
  box.style.height = "";
}
