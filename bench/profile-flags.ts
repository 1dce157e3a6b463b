// Turns on the CPU profiler of a process under test. profile.ts reads the result.
import { resolve } from "node:path";

/** The flags for Node or Bun. The process writes the file only if it exits cleanly. */
export const profileFlags = (folder: string, file: string): string[] => [
  "--cpu-prof",
  `--cpu-prof-dir=${resolve(folder)}`,
  `--cpu-prof-name=${file}`,
];
