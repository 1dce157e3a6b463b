// Temporary files, and the removal of those that a crash has left. People and other programs keep files in a data
// directory too, so a name must show that the file is ours. The ending `.tmp` alone does not.
import { ADOPTING, FILES } from "../../../src/features/init/init-files.ts";
import type { FileSystem } from "./file-system.ts";

/** With the ending, it fits the 255 bytes of a file's name. */
const STEM_LENGTH_MAX = 220;

/** The name under which a blob's file is written. */
export const temporaryName = (file: string, number: number): string =>
  `${file.slice(0, STEM_LENGTH_MAX)}.${number}.proconsul.tmp`;

const MARKED = /\.\d+\.proconsul\.tmp$/;
const OF_SEGMENT = /^\d{10}\.log\.tmp$/;
const IN_BLOB_FOLDER = /^(?:awaited-datacenters|backups|checks|journal|replaced|serf|services|snapshots)%2F/;
const REGISTRATION = /^(?:checks|services)%2F[\da-f]{64}$/;
const CA_SECRET = /^connect-ca-[\da-f]+\.secret$/;
const OF_INIT: readonly string[] = [...Object.values(FILES), ADOPTING];

/** Versions up to 0.6.0 wrote a blob as `NAME.NUMBER.tmp`. A newer blob needs no entry. */
const EARLIER_BLOBS: readonly string[] = [
  ...OF_INIT,
  "acl-tokens.json",
  "auto-certificate.json",
  "auto-config.json",
  "backup-cursor",
  "cluster-id",
  "exposed-ports.json",
  "founders",
  "founding",
  "node-id",
  "own-alerts.json",
  "peers.info",
  "recovery",
  "server_metadata.json",
  "taken-over",
  "witness",
];

function isLeftover(name: string): boolean {
  if (MARKED.test(name) || OF_SEGMENT.test(name)) return true;
  const [, stem = "", number] = /^(.+?)(\.\d+)?\.tmp$/.exec(name) ?? [];
  // `init` adds no number.
  if (number === undefined) return OF_INIT.includes(stem) || REGISTRATION.test(stem);
  return EARLIER_BLOBS.includes(stem) || IN_BLOB_FOLDER.test(stem) || CA_SECRET.test(stem);
}

/** Deletes our temporary files among `names`, which are those in `dir`. */
export async function removeLeftovers(fs: FileSystem, dir: string, names: readonly string[]): Promise<void> {
  for (const name of names.filter(isLeftover)) {
    const path = `${dir}/${name}`;
    const found = await fs.identify?.(path).catch(() => null);
    // A folder is not ours, whatever its name.
    if (found?.isDirectory() !== true) await fs.unlink(path);
  }
}
