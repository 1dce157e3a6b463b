// The types of old-runtime.mjs.

/** @throws Error that says what to install, on a Node, Bun or Deno that is too old */
export function refuseOldRuntime(): void;

/** On such a runtime, prints that line and exits with 1. */
export function exitOnOldRuntime(): void;
