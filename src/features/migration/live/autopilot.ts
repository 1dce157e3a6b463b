// Carries Consul's autopilot settings over. The new servers keep their own values where nobody chose one in Consul.
import { sameRecord } from "../../../state/deep-equal.ts";
import { enterpriseSettings } from "../../../state/tables/autopilot.ts";
import type { AutopilotConfig, Unindexed } from "../../../types/records.ts";
import { nsPerMs } from "../../../util/duration.ts";
import type { RowsByTable } from "./compare-rows.ts";
import type { Task } from "./leader-task.ts";

type Settings = Unindexed<AutopilotConfig>;

const CONSUL_DEFAULTS: Settings = {
  CleanupDeadServers: true,
  LastContactThreshold: 200 * nsPerMs,
  MaxTrailingLogs: 250,
  MinQuorum: 0,
  ServerStabilizationTime: 10_000 * nsPerMs,
};

/** Writes the settings, if that changes them. */
export async function copyAutopilot(task: Task, { autopilot: [theirs] }: RowsByTable): Promise<void> {
  if (theirs === undefined) return;
  const ours = task.agent.server.state.autopilotConfig().value ?? theirs;
  const wasSetByApi = theirs.ModifyIndex > theirs.CreateIndex;
  const names = Object.keys(CONSUL_DEFAULTS) as (keyof Settings)[];
  const config = Object.fromEntries(
    names.map((name) => [name, (wasSetByApi || theirs[name] !== CONSUL_DEFAULTS[name] ? theirs : ours)[name]]),
  ) as unknown as Settings;
  const enterprise = enterpriseSettings(theirs) ?? (wasSetByApi ? null : enterpriseSettings(ours));
  Object.assign(config, enterprise);
  if (ours === theirs || !sameRecord(config, ours)) await task.write({ type: "autopilot.set", config, cas: null });
}
