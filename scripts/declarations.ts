// Writes the type declarations that tsup bundles. Given the sources, tsup would read and check the whole project again for
// each folder that has an entry point.
import { copyFileSync, mkdirSync, rmSync } from "node:fs";
import { dirname, join, relative } from "node:path";
import { fileURLToPath } from "node:url";

const root = fileURLToPath(new URL("..", import.meta.url));
const outDir = join(root, "build/types");

/**
 * It leaves the type check to `npm run check:types`.
 * @param entries the paths of sources from the root, by name
 * @returns the paths of their declarations
 */
export async function writeDeclarations(entries: Record<string, string>): Promise<Record<string, string>> {
  // Imported lazily, because tests read the build's configuration too.
  const { default: ts } = await import("typescript");
  const { config } = ts.readConfigFile(join(root, "tsconfig.json"), ts.sys.readFile);
  const { options, fileNames } = ts.parseJsonConfigFileContent(config, ts.sys, root);
  const written = fileNames.filter((path) => path.endsWith(".d.ts"));
  const sources = Object.values(entries).map((path) => join(root, path));
  const emitting = { noEmit: false, emitDeclarationOnly: true, noCheck: true, rootDir: root, outDir };
  rmSync(outDir, { recursive: true, force: true });
  const { diagnostics } = ts.createProgram([...sources, ...written], { ...options, ...emitting }).emit();
  if (diagnostics.length > 0) throw new Error(ts.formatDiagnostics(diagnostics, ts.createCompilerHost(options)));
  for (const path of written) {
    const copy = join(outDir, relative(root, path));
    mkdirSync(dirname(copy), { recursive: true });
    copyFileSync(path, copy);
  }
  return Object.fromEntries(
    Object.entries(entries).map(([name, path]) => [name, join(outDir, path.replace(/\.ts$/, ".d.ts"))]),
  );
}
