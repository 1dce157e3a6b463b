// Records an archive for this version, which every later version must replay. Run it once before each release.
import { writeFileSync } from "node:fs";
import { gzip } from "../../../runtimes/storage/gzip.ts";
import { Archive } from "../../../src/features/backup/archive/archive-and-encryption.ts";
import { VERSION } from "../../../src/version.ts";
import { ACL_COMMANDS } from "../../state/acl-fixtures.ts";
import { CA_SET } from "../../state/ca-fixtures.ts";
import { RECORDED, type Recorded, writeSample } from "./sample.ts";
import { KEY_A, MemoryObjects } from "./support.ts";

const storage = new MemoryObjects();
const store = await writeSample(new Archive({ ...storage.access(KEY_A), gzip }, "dc1"), 50, [
  { type: "timeline.start", id: "sample" },
  { type: "virtual-ip.start", cidr: "240.0.0.0/4" },
  ...Object.values(ACL_COMMANDS),
  CA_SET,
]);
const objects = Object.fromEntries([...storage.objects].map(([name, bytes]) => [name, bytes.toBase64()]));
const recorded: Recorded = { index: store.lastIndex, hash: store.hash(), objects };
writeFileSync(new URL(`${VERSION}.json`, RECORDED), `${JSON.stringify(recorded, null, 2)}\n`);
