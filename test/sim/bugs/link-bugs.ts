// Bugs that show only on thin or far links.
import type { Bug } from "./bug.ts";

export const LINK_BUGS: readonly Bug[] = [
  {
    name: "fixed-deadline",
    what: "a batch of entries fails after two seconds whatever its progress, as in version 0.5.0",
    slowLinks: true,
    scenario: "large-values-on-thin-links.json",
    edits: [
      {
        file: "src/rpc/link/liveness.ts",
        find: "#leftMs(): number {",
        // Of the bulk calls, only Raft's entries want to know when they have left.
        replace: `#leftMs(): number {
          if (this.kind === "bulk" && this.#terms.sent) return this.#startedMs + 2000 - this.#timers.now;`,
      },
    ],
  },
];
