// The only `import()` of an address that no bundler can know. The package's scripts have no `import()`, so their build
// replaces this file (scripts/single-scripts.ts).

/** Imports a user's file, an optional package or a built-in module. A path must be absolute. */
export const importUnbundled = (address: string): Promise<unknown> => import(address);
