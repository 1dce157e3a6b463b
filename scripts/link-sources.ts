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
  // `export *` leaves out the default export, which is the Worker.
  const exported = name === "cloudflare" ? ["*", "{ default }"] : ["*"];
  const linkTo = (file: string): string => exported.map((what) => `export ${what} from "${file}";\n`).join("");
  writeFileSync(path, linkTo(target));
  writeFileSync(`dist/${name}.d.ts`, linkTo(target.replace(/\.ts$/, ".js")));
}
