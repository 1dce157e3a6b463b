// Loads Node's modules so that no bundler sees them. Code that uses this can be in a Worker's bundle, if it never runs.
import type * as fs from "node:fs/promises";
import type * as http2 from "node:http2";
import type * as path from "node:path";
import type * as url from "node:url";

interface Builtins {
  "fs/promises": typeof fs;
  http2: typeof http2;
  path: typeof path;
  url: typeof url;
}

/** The module `node:NAME`. It rejects where there is none. */
export async function builtin<Name extends keyof Builtins>(name: Name): Promise<Builtins[Name]> {
  return process.getBuiltinModule(`node:${name}`) as Builtins[Name];
}
