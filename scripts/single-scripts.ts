// Builds dist/agent-script.js and dist/command-script.js. Each is one function, which runtimes/package/load-script.ts
// runs.
import { readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { build, type Plugin } from "esbuild";
import { commandAliases, lineLimit } from "../tsup.config.ts";
import { buildCommit } from "./build-commit.ts";

/** A script has neither `import()` nor `import.meta`, so its loader lends it both. */
const lentImport: Plugin = {
  name: "lent-import",
  setup: (bundle) =>
    bundle.onLoad({ filter: /runtimes[/\\]import-unbundled\.ts$/ }, () => ({
      contents: "export const importUnbundled = loaderImport;",
    })),
};

async function buildScript(name: string): Promise<void> {
  const outfile = fileURLToPath(new URL(`../dist/${name}.js`, import.meta.url));
  await build({
    absWorkingDir: fileURLToPath(new URL("..", import.meta.url)),
    entryPoints: [`runtimes/package/${name}.ts`],
    outfile,
    bundle: true,
    format: "cjs",
    platform: "node",
    target: "node26",
    banner: { js: '(function(require,loaderImport,loaderUrl){"use strict";const module={};' },
    footer: { js: "return module.exports})" },
    supported: { "dynamic-import": false },
    logOverride: { "empty-import-meta": "error", "unsupported-dynamic-import": "error" },
    plugins: [lentImport],
    minifySyntax: true,
    minifyWhitespace: true,
    lineLimit,
    alias: commandAliases,
    define: { PROCONSUL_COMMIT: JSON.stringify(buildCommit()), "import.meta.url": "loaderUrl" },
    logLevel: "warning",
  });
  // One wide character would double the memory that the text takes. esbuild escapes all but those in regular
  // expressions.
  const wide = /\P{ASCII}.*/u.exec(readFileSync(outfile, "utf8"));
  if (wide !== null) throw new Error(`${name}.js must be ASCII. Use a \\u escape at the start of: ${wide[0]}`);
}

await Promise.all(["agent-script", "command-script"].map(buildScript));
