// A full journal drops old versions of large values. This tells the log and `doctor` which folders they were in. The
// list is stored, because a Durable Object loses its memory whenever it sleeps.
import { text, utf8 } from "../../../util/bytes.ts";
import type { PlacedHead } from "./block.ts";
import type { JournalHost } from "./host.ts";
import { bodyBytes, commonPrefix, groupsOf, topFolder } from "./large-values.ts";
import { SEGMENT_PREFIX } from "./segment.ts";

const NAME = `${SEGMENT_PREFIX}crowded`;
const WARN_AGAIN_MS = 3_600_000;
const REPORTED_MS = 86_400_000;
const FOLDERS_MAX = 16;
/** A folder is named if it has the most of what was dropped, or this share. */
const NAMED_SHARE = 1 / 4;

type Warning = readonly [folder: string, atMs: number];

/** The folders that crowd one journal. "" stands for keys outside any folder. */
export class CrowdedFolders {
  readonly #host: JournalHost;
  #warnings: readonly Warning[] | undefined;

  constructor(host: JournalHost) {
    this.#host = host;
  }

  /** Those of the last day that have not been excluded since. */
  async recent(): Promise<string[]> {
    const { exclude } = this.#host.journal;
    return (await this.#within(REPORTED_MS)).filter((folder) => !exclude.some((prefix) => folder.startsWith(prefix)));
  }

  /** These rows have lost their values. */
  async note(rows: readonly PlacedHead[]): Promise<void> {
    const { platform, log } = this.#host;
    const bytesMin = bodyBytes(rows) * NAMED_SHARE;
    const heavy = groupsOf(rows, ({ key }) => topFolder(key))
      .sort((a, b) => bodyBytes(b) - bodyBytes(a))
      .filter((group, place) => place === 0 || bodyBytes(group) >= bytesMin);
    for (const prefix of heavy.map(commonPrefix)) {
      const folder = prefix.slice(0, prefix.lastIndexOf("/") + 1);
      const warned = await this.#within(WARN_AGAIN_MS);
      if (warned.includes(folder) || warned.length >= FOLDERS_MAX) continue;
      log("warn", "large values fill the journal, so it drops their older versions: see journal.max_size", {
        folder: folder || "(none)",
      });
      const others = this.#warnings!.filter(([other]) => other !== folder);
      this.#warnings = [[folder, platform.wall()], ...others.slice(0, FOLDERS_MAX - 1)];
      await platform.blobs.write(NAME, utf8(JSON.stringify(this.#warnings))).catch(() => {});
    }
  }

  async #within(ms: number): Promise<string[]> {
    const { platform } = this.#host;
    const loaded = this.#warnings ?? (await this.#load().catch(() => []));
    this.#warnings ??= loaded;
    return this.#warnings.filter(([, atMs]) => Math.abs(platform.wall() - atMs) < ms).map(([folder]) => folder);
  }

  async #load(): Promise<Warning[]> {
    const file = await this.#host.platform.blobs.read(NAME);
    return file === null ? [] : (JSON.parse(text(file)) as Warning[]).filter(([folder]) => typeof folder === "string");
  }
}
