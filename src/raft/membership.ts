// Membership changes (thesis §4.1, §4.2), one server at a time. Two guards keep majorities overlapping: the previous
// change must be committed, and the leader must have committed an entry of its own term. Without the second, a change
// could conflict with an older one unknown to the leader (raft-dev, 2015: "bug in single-server membership changes").
import { applyChange, encodeConfiguration } from "./configuration.ts";
import type { RaftCore } from "./core.ts";
import type { LeaderState } from "./leader-state.ts";
import { refusal } from "./replication.ts";
import { broadcast } from "./sending.ts";
import type { ConfigurationChange, RaftRejectReason } from "./types.ts";

/** Handles the `change` input. */
export function onChange(core: RaftCore, ref: number, change: ConfigurationChange): void {
  const lead = core.leadership;
  const next = applyChange(core.configuration, change);
  const reason = refusal(core) ?? changeRefusal(core, lead!, change);
  if (lead === null || reason !== null || next === null) {
    core.emit({ type: "rejected", refs: [ref], reason: reason ?? "invalid", leader: core.leader });
    return;
  }
  const index = core.log.lastIndex + 1;
  const data = encodeConfiguration(next);
  core.append({ index, term: core.term, kind: "config", data });
  lead.uncommittedBytes += data.length;
  core.emit({ type: "accepted", refs: [ref], index, term: core.term });
  core.members.append(next, index);
  core.emitConfiguration();
  lead.syncProgress(core);
  broadcast(core, lead);
}

function changeRefusal(core: RaftCore, lead: LeaderState, change: ConfigurationChange): RaftRejectReason | null {
  if (core.commitIndex < lead.termStart) return "not-ready";
  if (core.members.index > core.commitIndex) return "config-pending";
  if (applyChange(core.configuration, change) === null) return "invalid";
  if (change.kind === "promote") {
    const progress = lead.progress.get(change.id);
    // A server must have a durable entry before it can vote: see `hasLostData`.
    if (progress === undefined || progress.match === 0 || progress.state === "snapshot") return "not-caught-up";
  }
  return null;
}
