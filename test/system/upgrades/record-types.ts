// Records the type declarations of a released version, for test/system/package/released-types.ts. Run it before a release:
//
//   npm run build && node test/system/upgrades/record-types.ts 0.9.0 dist
import { writeFileSync } from "node:fs";
import { brotliCompressSync } from "node:zlib";
import { declarationsIn, typesFile } from "./recorded-types.ts";

const [version, dist] = process.argv.slice(2);
if (dist === undefined) throw new Error("give a version and its dist folder");
writeFileSync(typesFile(version), brotliCompressSync(JSON.stringify(declarationsIn(dist))));
