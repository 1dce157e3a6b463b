// Builds dist/agent-script.js: the agent as one function, which runtimes/package/load-agent.ts runs.
import { readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { build } from "esbuild";
import { commandAliases, lineLimit } from "../tsup.config.ts";
import { buildCommit } from "./build-commit.ts";

const outfile = fileURLToPath(new URL("../dist/agent-script.js", import.meta.url));

await build({
  absWorkingDir: fileURLToPath(new URL("..", import.meta.url)),
  entryPoints: ["runtimes/package/agent-script.ts"],
  outfile,
  bundle: true,
  format: "cjs",
  platform: "node",
  target: "node22",
  banner: { js: '(function(require){"use strict";const module={};' },
  footer: { js: "return module.exports})" },
  // A script has neither `import()` nor `import.meta`.
  supported: { "dynamic-import": false },
  logOverride: { "empty-import-meta": "error" },
  minifySyntax: true,
  minifyWhitespace: true,
  lineLimit,
  alias: commandAliases,
  define: { PROCONSUL_COMMIT: JSON.stringify(buildCommit()) },
  logLevel: "warning",
});

// One wide character would double the memory that the text takes. esbuild escapes all but those in regular expressions.
const wide = /\P{ASCII}.*/u.exec(readFileSync(outfile, "utf8"));
if (wide !== null) throw new Error(`The agent's script must be ASCII. Use a \\u escape at the start of: ${wide[0]}`);
