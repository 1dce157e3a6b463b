// Writes the package's type declarations into dist/, bundled as its code is. tsup cannot, because TypeScript 7 lacks the
// API that it needs. Every export states its type (`isolatedDeclarations`), so each file is converted by itself, and
// the type check is left to `npm run check:types`.
import assert from "node:assert/strict";
import { isAbsolute, relative } from "node:path";
import { fileURLToPath } from "node:url";
import { build, type Plugin } from "rolldown";
import { dts } from "rolldown-plugin-dts";
import { API, formatDiagnostics } from "typescript/sync";
import { libraryEntries } from "../tsup.config.ts";
import { allowUndefinedOptions } from "./undefined-options.ts";

const root = fileURLToPath(new URL("..", import.meta.url));
using typescript = new API();

function emit(source: string, fileName: string): { code: string } | { error: string } {
  const { outputText, diagnostics = [] } = typescript.transpileDeclaration(source, {
    fileName,
    reportDiagnostics: true,
  });
  if (diagnostics.length > 0) return { error: formatDiagnostics(diagnostics, typescript) };
  using parsed = typescript.createSourceFile("declarations.d.ts", outputText);
  return { code: allowUndefinedOptions(relative(root, fileName), parsed.sourceFile) };
}

/** A Worker that does not call `api` needs no Hono, so the import of its type must not be an error. */
const optionalHono: Plugin = {
  name: "optional-hono",
  generateBundle(_, { "cloudflare.d.ts": file }) {
    assert(file?.type === "chunk");
    file.code = file.code.replace(/^import .* from "hono";$/m, "// @ts-ignore: Only `api` needs Hono.\n$&");
  },
};

await build({
  cwd: root,
  input: libraryEntries,
  external: (id) => !id.startsWith(".") && !isAbsolute(id) && !Object.values(libraryEntries).includes(id),
  plugins: [dts({ cwd: root, dtsOnly: true, generator: { emit } }), optionalHono],
  // The API uses `await using`. The banner supplies its types to programs whose tsconfig lacks them.
  output: { dir: "dist", banner: '/// <reference lib="esnext.disposable" />' },
  checks: { bundlerTimings: false },
  experimental: { attachDebugInfo: "none" },
});
