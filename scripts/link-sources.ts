// Creates a dist/ that re-exports the sources, which Bun runs directly: `bun add --trust git+https://…`.
import { mkdirSync, writeFileSync } from "node:fs";
import { dirname } from "node:path";
import { commandEntry, libraryEntries } from "../tsup.config.ts";

for (const [name, source] of Object.entries({ ...libraryEntries, ...commandEntry })) {
  const path = `dist/${name}.js`;
  const target = `${"../".repeat(name.split("/").length)}${source}`;
  mkdirSync(dirname(path), { recursive: true });
  if (name in commandEntry) {
    writeFileSync(path, `#!/usr/bin/env bun\nimport "${target}";\n`, { mode: 0o755 });
    continue;
  }
  writeFileSync(path, `export * from "${target}";\n`);
  writeFileSync(`dist/${name}.d.ts`, `export * from "${target.replace(/\.ts$/, ".js")}";\n`);
}
