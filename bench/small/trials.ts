// The trials other than overload. Each adds its rows to `figures`, so that they survive a later error.
import { setTimeout as sleep } from "node:timers/promises";
import { Crowd, newValue } from "./crowd.ts";
import { DailyWork } from "./daily-work.ts";
import { retried, type SmallDatacenter } from "./datacenter.ts";
import type { Figures } from "./settings.ts";

/** Every check has run by then. */
const WARM_MS = 10_000;
/** Memory may still grow after the reply. */
const AFTERMATH_MS = 3000;
const TRANSFER_MS_MAX = 240_000;
const QUARTERS = 4;

async function startWork(datacenter: SmallDatacenter): Promise<DailyWork> {
  const work = new DailyWork(datacenter);
  await work.start();
  await sleep(WARM_MS);
  datacenter.boost(false);
  await sleep(500);
  return work;
}

/** The runtimes compile for minutes, if there is little work. */
async function settle(datacenter: SmallDatacenter, figures: Figures): Promise<void> {
  if (datacenter.settings.settle === 0) return;
  const fromMs = datacenter.note("phase", "settling");
  await sleep(1000 * datacenter.settings.settle);
  for (const [row, figure] of Object.entries(datacenter.use(fromMs))) figures[`${row}, while settling`] = figure;
}

export async function idle(datacenter: SmallDatacenter, figures: Figures): Promise<void> {
  // The last sample of the forming has arrived by then.
  await sleep(1000);
  const formedMs = performance.now();
  const millicores = datacenter.all.reduce((sum, each) => sum + each.use(0, formedMs).millicores, 0);
  figures["forming: CPU seconds of all agents"] = (millicores * formedMs) / 1e6;
  datacenter.boost(false);
  await settle(datacenter, figures);
  const fromMs = datacenter.note("phase", "idle");
  await sleep(1000 * datacenter.settings.seconds);
  const toMs = performance.now();
  Object.assign(figures, datacenter.use(fromMs));
  const leader = await datacenter.leader();
  const follower = datacenter.servers.find((each) => each !== leader);
  if (follower !== undefined) figures["follower: millicores"] = follower.use(fromMs, toMs).millicores;
}

export async function day(datacenter: SmallDatacenter, figures: Figures): Promise<void> {
  const work = await startWork(datacenter);
  await settle(datacenter, figures);
  const fromMs = work.mark("day");
  await sleep(1000 * datacenter.settings.seconds);
  Object.assign(figures, datacenter.use(fromMs, QUARTERS), await work.harm());
}

export async function burst(datacenter: SmallDatacenter, figures: Figures): Promise<void> {
  const { settings } = datacenter;
  const work = await startWork(datacenter);
  const crowd = new Crowd(await datacenter.target(), settings);
  const fromMs = work.mark("burst");
  let sent = 0;
  let failures = 0;
  const call = async (): Promise<void> => {
    while (sent < settings.calls) if ((await crowd.request(settings, sent++)) !== "ok") failures++;
  };
  await Promise.all(Array.from({ length: settings.connections }, call));
  figures["seconds"] = (performance.now() - fromMs) / 1000;
  figures["outcomes"] = crowd.outcomes;
  await sleep(AFTERMATH_MS);
  Object.assign(figures, datacenter.use(fromMs), await work.harm());
  if (failures > 0) throw new Error(`${failures} calls failed`);
}

export async function snapshot(datacenter: SmallDatacenter, figures: Figures): Promise<void> {
  const { mb, bytes } = datacenter.settings;
  const values = Math.ceil((mb * 1e6) / bytes);
  let saved: Uint8Array<ArrayBuffer> | undefined;

  async function step(name: string, work: () => Promise<unknown>): Promise<void> {
    const fromMs = datacenter.note("phase", name);
    const { deaths, servers } = datacenter;
    figures[`${name}: seconds`] = await work().then(
      () => (performance.now() - fromMs) / 1000,
      ({ message }: Error) => `fails: ${message}`,
    );
    datacenter.boost(false);
    await sleep(AFTERMATH_MS);
    figures[`${name}: peak MiB of each server`] = servers
      .map((each) => each.use(fromMs, performance.now()).peakMiB.toFixed(0))
      .join(", ");
    figures[`${name}: kills and crashes`] = datacenter.deaths - deaths;
  }

  /** Waits until every server has a new write, and the last value. */
  async function caughtUp(mark: string): Promise<void> {
    await retried("write", () => datacenter.servers[0]!.ask("PUT", `kv/${mark}`, 1));
    for (const server of datacenter.servers)
      for (const key of [mark, `data/${values - 1}`])
        await retried(`${key} at ${server.name}`, () => server.ask("GET", `kv/${key}?stale`));
  }

  await step("fill", async () => {
    const leader = await datacenter.leader();
    for (let n = 0; n < values; n++) await retried("write", () => leader.send("PUT", `kv/data/${n}`, newValue(bytes)));
  });
  await step("save", async () => {
    const reply = await (await datacenter.leader()).send("GET", "snapshot", undefined, TRANSFER_MS_MAX);
    saved = new Uint8Array(await reply.arrayBuffer());
  });
  await step("join", async () => {
    await datacenter.add("server");
    return caughtUp("joined");
  });
  await step("restore", async () => {
    if (saved === undefined) throw new Error("nothing was saved");
    await (await datacenter.leader()).send("PUT", "snapshot", saved, TRANSFER_MS_MAX);
    await caughtUp("restored");
  });
}
