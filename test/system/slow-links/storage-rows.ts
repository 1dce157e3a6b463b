// A slow link between a server or a command and its backup storage. Each row says how release 0.5.0 fails it.
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import type { BackupStatus } from "../../../src/types/backup.ts";
import { backupCommand, STORAGES } from "../../features/backup/storages.ts";
import { eventually } from "../../support/eventually.ts";
import { runtimeCommand, RUNTIMES } from "../../support/process.ts";
import type { ServerProcess } from "../clusters/group.ts";
import { startFirst } from "./federation-rows.ts";
import { CUT, type Link } from "./links.ts";
import { assertCarried } from "./overhead.ts";
import { put, times, transfer, untilTransferred } from "./requests.ts";
import { type Row, type Scene, TOOL } from "./scene.ts";

const WORST: Link = { kbits: 256, roundTripMs: 600 };
const NAMES = { http: "a web server", s3: "S3", redis: "Redis" };
const ALL_RUNTIMES = RUNTIMES.map((runtime) => ({ runtime }));

type Kind = keyof typeof NAMES;

interface Backup {
  readonly server: ServerProcess;
  readonly storage: { host: string };
  readonly url: string;
}

/** The status of the reply is 429 while the backup is unhealthy. */
const statusOf = async ({ base }: ServerProcess): Promise<BackupStatus> =>
  (await fetch(`${base}/v1/operator/backup`)).json() as Promise<BackupStatus>;

async function isShipped(server: ServerProcess): Promise<boolean> {
  const { LagMs, StoredIndex } = await statusOf(server);
  return LagMs === 0 && StoredIndex > 0;
}

/** A row with a server that has stored its first snapshot. The link is still perfect. */
const row = (title: string, kind: Kind, every: string, play: (scene: Scene, backup: Backup) => Promise<void>): Row => ({
  title: title.replace("STORAGE", NAMES[kind]),
  // S3 has the same transport as a web server, and its server is heavy.
  setups: kind === "s3" ? [{ runtime: "node" }] : ALL_RUNTIMES,
  async play(scene) {
    const { place, dir } = scene.machine("storage");
    const { url, stop } = await STORAGES[kind]!(dir, place);
    try {
      const server = await startFirst(scene, { backup: { to: url, every, verify: "off", allow_plaintext: true } });
      await eventually("the first backup", () => isShipped(server));
      await play(scene, { server, storage: { host: place.address }, url });
    } finally {
      await stop();
    }
  },
});

/** Writes one piece with values of these sizes. */
async function storePiece(server: ServerProcess, ...sizes: number[]): Promise<void> {
  await Promise.all(sizes.map((bytes) => put(server, `piece/${crypto.randomUUID()}`, randomBytes(bytes))));
  await eventually("the piece is stored", () => isShipped(server));
}

/** Runs a `backup` command on a new machine behind the link, and checks what it has fetched. */
async function fetchOver(
  scene: Scene,
  { server, storage, url }: Backup,
  payloadBytes: number,
  words: readonly string[],
): Promise<string> {
  const { place } = scene.machine("operator");
  const operator = { host: place.address };
  await scene.links.between([operator], [storage], WORST);
  const carried = await scene.links.meter([storage], operator);
  const tool = [...place.enter, ...runtimeCommand(server.runtime), TOOL];
  let output = "";
  await transfer("the command ends", payloadBytes, [carried], async () => {
    output = await backupCommand(tool, [...words, `-http-addr=${server.base}`, url]);
    assert.match(output, /^0: /);
  });
  assertCarried(await carried(), payloadBytes);
  return output;
}

/** The largest piece: just under its limit, and then the largest value. */
const LARGEST_PIECE = [520_000, 520_000, 520_000];
const sum = (sizes: readonly number[]): number => sizes.reduce((total, bytes) => total + bytes);

/** In 0.5.0, an upload over HTTP has 50 s, and is then sent again. */
const ship = (kind: Kind): Row =>
  row("the largest piece is shipped to STORAGE on 256 kbit/s", kind, "2s", async (scene, { server, storage }) => {
    await scene.links.between([server], [storage], WORST);
    const carried = await scene.links.meter([server], storage);
    await Promise.all(LARGEST_PIECE.map((bytes, at) => put(server, `large/${at}`, randomBytes(bytes))));
    await untilTransferred("the piece is stored", sum(LARGEST_PIECE), [carried], async () => {
      assert.equal((await statusOf(server)).LastFailure?.Message, undefined);
      return isShipped(server);
    });
    assertCarried(await carried(), sum(LARGEST_PIECE));
  });

/** In 0.5.0, the last piece is fetched twice. */
const restore = (kind: Kind): Row =>
  row("a backup is restored from STORAGE on 256 kbit/s", kind, "100ms", async (scene, backup) => {
    const sizes = [...times(4, () => 10), ...times(3, () => 120_000), 400_000];
    for (const bytes of sizes) await storePiece(backup.server, bytes);
    assert.match(await fetchOver(scene, backup, sum(sizes), ["restore", "-yes"]), /Restored dc1/);
  });

/** In 0.5.0, the fifteen pieces after the moment are fetched too. */
const stopEarly = (kind: Kind): Row =>
  row("a replay from STORAGE fetches little after its moment", kind, "100ms", async (scene, backup) => {
    const { server } = backup;
    for (const bytes of [400_000, 400_000]) await storePiece(server, bytes);
    const { StoredIndex } = await statusOf(server);
    for (const bytes of [...times(15, () => 400_000), 10]) await storePiece(server, bytes);
    await fetchOver(scene, backup, 800_000, ["verify", `-at=${StoredIndex}`]);
  });

/** This guards what 0.5.0 did too. An upload's time at the lowest rate must not apply to a storage that is gone. */
const lose = (kind: Kind): Row => ({
  ...row("an upload ends when the link to STORAGE is cut", kind, "2s", async (scene, { server, storage }) => {
    await scene.links.between([server], [storage], CUT);
    await Promise.all(times(2, (at) => put(server, `large/${at}`, randomBytes(500_000))));
    const failure = (): string => /failed to write to the archive.*\n/.exec(server.log)?.[0] ?? "";
    await eventually("the upload fails", () => failure() !== "");
    assert.ok(failure().includes(storage.host), failure());
    assert.match(failure(), kind === "redis" ? /no reply in time/ : /no reply within 50s/);
  }),
  setups: [{ runtime: "node" }],
});

export const STORAGE_ROWS: readonly Row[] = [
  { ...ship("http"), usual: "bun" },
  { ...restore("http"), usual: "deno" },
  ship("s3"),
  restore("s3"),
  { ...ship("redis"), usual: "deno" },
  { ...restore("redis"), usual: "bun" },
  ...(["http", "redis"] as const).map(stopEarly),
  // The web server has no conditional writes, so a HEAD would fail before the upload.
  ...(["s3", "redis"] as const).map(lose),
];
