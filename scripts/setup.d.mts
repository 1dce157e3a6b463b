// The types of setup.mjs.

/** Installs the packages that a fresh clone lacks. If that fails, it prints why and exits with 1. */
export function setUp(): void;
