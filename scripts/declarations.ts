// Writes the type declarations that tsup bundles. Every export states its type (`isolatedDeclarations`), so each file is
// converted by itself. The compiler would take ten times as long, and an install from git waits for this.
import { mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";

const root = fileURLToPath(new URL("..", import.meta.url));
const outDir = join(root, "build/types");

const declarationOf = (path: string): string => join(outDir, path.replace(/(?:\.d)?\.ts$/, ".d.ts"));

/**
 * It leaves the type check to `npm run check:types`.
 * @param entries the paths of sources from the root, by name
 * @returns the paths of their declarations
 */
export async function writeDeclarations(entries: Record<string, string>): Promise<Record<string, string>> {
  // Imported lazily, because Bun reads the build's configuration without its tools.
  const { isolatedDeclarationSync } = await import("oxc-transform");
  const { allowUndefinedOptions } = await import("./undefined-options.ts");
  rmSync(outDir, { recursive: true, force: true });
  for (const path of ["src", "runtimes"].flatMap(sourcesIn)) {
    const source = readFileSync(join(root, path), "utf8");
    const { code, errors } = path.endsWith(".d.ts")
      ? { code: source, errors: [] }
      : isolatedDeclarationSync(path, source);
    if (errors.length > 0) throw new Error(errors.map(({ codeframe, message }) => codeframe ?? message).join("\n"));
    mkdirSync(dirname(declarationOf(path)), { recursive: true });
    writeFileSync(declarationOf(path), allowUndefinedOptions(path, code));
  }
  return Object.fromEntries(Object.entries(entries).map(([name, path]) => [name, declarationOf(path)]));
}

function sourcesIn(folder: string): string[] {
  const names = readdirSync(join(root, folder), { recursive: true, encoding: "utf8" });
  return names.filter((name) => name.endsWith(".ts")).map((name) => join(folder, name));
}
