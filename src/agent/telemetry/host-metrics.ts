// The gauges of `telemetry.enable_host_metrics`. They are read in the background, so a hung disk blocks nothing.
import type { HostUsage } from "../../platform.ts";
import type { GaugeSource, Labels } from "../../util/metric-instruments.ts";
import type { TelemetryAgent } from "./telemetry-agent.ts";

type Gauge = Parameters<GaugeSource>[0];

/** Reads the machine's usage now and once per interval. */
export function watchHost({ config, platform, metrics, log }: TelemetryAgent): void {
  const usage = platform.host?.usage?.bind(platform.host);
  if (usage === undefined) return log.warn("telemetry.enable_host_metrics has no effect on this runtime");
  const directory = config.dataDir || ".";
  let previous: HostUsage | null = null;
  let latest: HostUsage | null = null;
  let isReading = false;
  const read = async (): Promise<void> => {
    if (isReading) return;
    isReading = true;
    const next = await usage(directory).catch((error: unknown) => log.debug("cannot read host metrics", { error }));
    previous = latest;
    latest = next ?? null;
    isReading = false;
  };
  void read();
  metrics.poll(() => void read());
  metrics.gauges((gauge) => {
    if (latest === null) return;
    gauge("host.uptime", latest.uptimeSeconds, "Seconds since the machine started");
    memoryGauges(gauge, latest.memory);
    if (latest.disk !== null) diskGauges(gauge, latest.disk, [["path", directory]]);
    if (previous !== null) cpuGauges(gauge, previous.cores, latest.cores);
  });
}

const percent = (part: number, whole: number): number => (100 * part) / whole;

function memoryGauges(gauge: Gauge, { total, available, free }: HostUsage["memory"]): void {
  gauge("host.memory.total", total, "The machine's memory in bytes");
  gauge("host.memory.available", available, "Bytes of memory that are free or can be reclaimed");
  gauge("host.memory.free", free, "Bytes of memory that hold nothing");
  gauge("host.memory.used", total - available, "Bytes of memory that are not available");
  gauge("host.memory.used_percent", percent(total - available, total), "Percentage of memory that is not available");
}

function diskGauges(gauge: Gauge, disk: NonNullable<HostUsage["disk"]>, labels: Labels): void {
  const { size, used, available, inodes, inodesUsed } = disk;
  gauge("host.disk.size", size, "Size of the data directory's disk in bytes", labels);
  gauge("host.disk.used", used, "Bytes in use on the data directory's disk", labels);
  gauge("host.disk.available", available, "Bytes left on the data directory's disk", labels);
  gauge("host.disk.used_percent", percent(used, used + available), "Percentage of usable disk space in use", labels);
  if (inodes > 0) gauge("host.disk.inodes_percent", percent(inodesUsed, inodes), "Percentage of inodes in use", labels);
}

function cpuGauges(gauge: Gauge, before: HostUsage["cores"], after: HostUsage["cores"]): void {
  for (const [at, core] of after.entries()) {
    const earlier = before[at];
    if (earlier === undefined || core.all <= earlier.all) continue;
    const labels: Labels = [["cpu", `cpu${at}`]];
    const share = (state: keyof typeof core): number =>
      percent((core[state] ?? 0) - (earlier[state] ?? 0), core.all - earlier.all);
    gauge("host.cpu.total", 100 - share("idle"), "Percentage of time that a core was not idle", labels);
    for (const state of ["user", "system", "idle", "iowait"] as const)
      if (state in core) gauge(`host.cpu.${state}`, share(state), `A core's ${state} time as a percentage`, labels);
  }
}
