// Runs a user's module, which may be TypeScript.
import { importUnbundled } from "../../import-unbundled.ts";
import { builtin } from "../builtin.ts";

/** Returns the module's exports. @throws Error from the module, or one that says why this runtime cannot load it. */
export async function importModule(path: string): Promise<Record<string, unknown>> {
  const [{ stat }, { pathToFileURL }] = await Promise.all([builtin("fs/promises"), builtin("url")]);
  const { mtimeMs, size } = await stat(path);
  // A runtime loads an address only once, but the file may change while a process runs.
  try {
    return (await importUnbundled(`${pathToFileURL(path).href}?${mtimeMs}-${size}`)) as Record<string, unknown>;
  } catch (error) {
    const { code, message = "" } = (error ?? {}) as Partial<NodeJS.ErrnoException>;
    if (code === "ERR_UNKNOWN_FILE_EXTENSION" && /"\.m?ts"/.test(message))
      throw new Error(
        "Node does not run TypeScript here: start it without --no-strip-types, or write the file as .mjs",
        { cause: error },
      );
    if (/^Unexpected token 'export'|^Cannot use import statement outside/.test(message))
      throw new Error(`Node treats this file as CommonJS: change its extension to .m${path.slice(-2)}`, {
        cause: error,
      });
    throw error;
  }
}
