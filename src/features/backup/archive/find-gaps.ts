// Counts the numbered objects of an archive, such as the pieces of a log, and finds holes among them. The storage's
// listing sees past any hole but may be out of date. Asking for a name is current, but sees only that name. So both are
// used.
import type { Archive } from "./archive-and-encryption.ts";
import { ArchiveDamaged } from "./format.ts";

/** Gives the name of each object in a series, from 0 on. */
export type ObjectSeries = (at: number) => string;

/** A hole can look like the end. On a storage that cannot list, names at these distances past the end are tried too. */
const FAR = [1, 2, 3, 4, 5, 6, 7, 8, 12, 16, 24, 32, 48, 64, 128, 256, 512, 1024];

/** The places in a series that the storage lists, or null if it cannot list. */
async function listed(archive: Archive, nameOf: ObjectSeries): Promise<Set<number> | null> {
  const [, folder = "", stem = "", first] = /^(.*\/)(\D*)(\d+)$/.exec(nameOf(0)) ?? [];
  const names = await archive.list(folder);
  if (names === null) return null;
  const places = names.map((name) => Number(name.slice(stem.length)) - Number(first));
  return new Set(places.filter((at, each) => Number.isSafeInteger(at) && nameOf(at) === folder + names[each]));
}

/** The length of a series, including its holes. @param least a length that it is known to have had */
export async function countObjects(archive: Archive, nameOf: ObjectSeries, least = 0): Promise<number> {
  const places = await listed(archive, nameOf);
  let count = least;
  for (const at of places ?? []) count = Math.max(count, at + 1);
  const ahead = places === null ? FAR : [1, 2];
  for (;;) {
    let step = 1;
    for (; await archive.has(nameOf(count + step - 1)); step *= 2) count += step;
    for (step /= 2; step >= 1; step /= 2) if (await archive.has(nameOf(count + step - 1))) count += step;
    const end = count;
    const beyond = ahead[(await Promise.all(ahead.map((by) => archive.has(nameOf(end + by))))).lastIndexOf(true)];
    if (beyond === undefined) return count;
    count += beyond + 1;
  }
}

/** Looks for the first `count` objects of a series. Without a listing, only the last two. @throws ArchiveDamaged */
export async function checkObjects(archive: Archive, nameOf: ObjectSeries, count: number): Promise<void> {
  const places = await listed(archive, nameOf);
  for (let at = places === null ? Math.max(0, count - 2) : 0; at < count; at++) {
    // The newest objects are the likeliest to be lost, and a listing may still show them.
    if ((places?.has(at) === true && at < count - 2) || (await archive.has(nameOf(at)))) continue;
    throw new ArchiveDamaged(nameOf(at), "is missing");
  }
}
