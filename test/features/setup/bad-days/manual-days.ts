// The days of recovery.md and troubleshooting.md.
import type { Day } from "./day.ts";

export const MANUAL_DAYS: readonly Day[] = [
  {
    title: "one of three servers crashes",
    machines: ["s1", "s2", "s3"],
    happen: (site) => site.at("s3").kill(),
    message: /^opened (?:s3|failure-tolerance):/,
    doctor: ["s1", /CRITICAL failure-tolerance: .*s3/],
    typeAt: () => "s3",
  },
];
