// Lets a server forget its Raft group and join it again as a new server, for example after its log was damaged. The
// operator asks for that by creating a file in the data directory. The log, snapshots and IDs then move to a folder
// `set-aside-N`. The server's keys, tokens and registrations stay, and so do the members by which it finds the group
// again.
import { join } from "node:path";
import { JOIN_AS_NEW_FILE } from "../../../src/types/join-as-new.ts";
import { type FileSystem, nodeFileSystem, storageError } from "./file-system.ts";

const OF_THE_GROUP =
  /^(?:raft|node-id|cluster-id|fence|recovery|founders|server_metadata\.json|(?:snapshots|backups|journal|replaced)%2F.*)$/;

/**
 * Call it with the data directory's lock. The request is deleted last, so the next start finishes after a crash.
 * @returns the folder, or null if nothing was asked
 * @throws OperationalError if a file cannot be moved
 */
export async function setAsideIfAsked(dataDir: string, fs: FileSystem = nodeFileSystem): Promise<string | null> {
  try {
    const names = await fs.list(dataDir);
    if (!names.includes(JOIN_AS_NEW_FILE)) return null;
    let number = 1;
    while (names.includes(`set-aside-${number}`)) number += 1;
    const folder = join(dataDir, `set-aside-${number}`);
    await fs.makeDirectory(folder);
    for (const name of names) if (OF_THE_GROUP.test(name)) await fs.rename(join(dataDir, name), join(folder, name));
    await fs.syncDirectory(folder);
    await fs.syncDirectory(dataDir);
    await fs.unlink(join(dataDir, JOIN_AS_NEW_FILE));
    await fs.syncDirectory(dataDir);
    return folder;
  } catch (error) {
    throw storageError(`Cannot set the data in ${dataDir} aside`, error);
  }
}
