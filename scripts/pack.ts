// The last step of scripts/archive.ts: packs the files that package.json lists into package.tgz, as `npm pack` would.
import { globSync, writeFileSync } from "node:fs";
import manifest from "../package.json" with { type: "json" };
import { packFiles } from "../runtimes/node/cli/own-package.ts";

// The copy never had the files that the list excludes.
const listed = globSync(manifest.files.filter((pattern) => !pattern.startsWith("!")));
writeFileSync("package.tgz", packFiles(".", ["package.json", "README.md", "LICENSE", ...listed]));
