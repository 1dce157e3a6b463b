// The types of setup.mjs.

/** Installs the packages that a fresh clone lacks. If that fails, it prints why and exits with 1. */
export function setUp(): void;

/** The package that has Node's executable for this system. */
export const NODE_PACKAGE: string;

/** Installs these versions into an empty folder, with this runtime's installer. @throws Error with its output */
export function installPackages(folder: string, dependencies: Record<string, string>): void;
