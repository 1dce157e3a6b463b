// The types of setup.mjs.
import type { SpawnOptions } from "node:child_process";

/** Installs the packages that a fresh clone lacks. If that fails, it prints why and exits with 1. */
export function setUp(): void;

/** Makes an empty folder ask for these versions. Returns the arguments of `spawn` for this runtime's installer. */
export function prepareInstall(cwd: string, dependencies: Record<string, string>): [string, string[], SpawnOptions];
