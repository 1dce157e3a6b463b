// Starts and ends maintenance. The API has no compare-and-set for it, so each write first reads the check.
import { type CheckRow, statusOfCheck } from "../../src/causes/catalog.ts";
import { get, put } from "./agent.ts";
import { EditConflict } from "./conflict.ts";
import { notify } from "./notices.ts";

/** A node, or an instance on it. */
export interface MaintenanceSubject {
  readonly node: string;
  /** Empty for the node itself. */
  readonly id: string;
}

type Spell = CheckRow & { CreateIndex: number };

async function readSpell({ node, id }: MaintenanceSubject): Promise<Spell | undefined> {
  const checks = await get<Spell[] | null>(`health/node/${encodeURIComponent(node)}`, { consistent: true });
  return checks?.find((check) => check.ServiceID === id && statusOfCheck(check) === "maintenance");
}

/** Starts maintenance with a reason, or ends it with null. */
async function set({ node, id }: MaintenanceSubject, reason: string | null): Promise<void> {
  // The agent may have been rolled back since the page loaded. Only agents with this route know `?node=`.
  if ((await get("internal/ui/self", {}, null)) === null)
    throw new Error(`The agent that serves this web UI cannot forward the request. Run "proconsul maint" on ${node}.`);
  const path = id ? `agent/service/maintenance/${encodeURIComponent(id)}` : "agent/maintenance";
  await put(path, { enable: String(reason !== null), reason: reason ?? "", node });
}

/** Ends the maintenance that is `shown`, or starts one if none is, and offers to undo that. */
export async function toggleMaintenance(
  subject: MaintenanceSubject,
  shown: CheckRow | undefined,
  reason: string,
): Promise<void> {
  const name = subject.id || subject.node;
  const changed = new EditConflict(`Someone else has changed the maintenance of ${name}. Nothing was written.`);
  const before = await readSpell(subject);
  if (!before !== !shown || (before?.Notes ?? "") !== (shown?.Notes ?? "")) throw changed;
  await set(subject, before ? null : reason);
  const done = `${name} ${before ? "left" : "is in"} maintenance`;
  // Its index tells ours from a later one with the same reason.
  const ours = before ? undefined : await readSpell(subject).catch(() => undefined);
  if (!before && (!ours || (reason && ours.Notes !== reason))) return notify(done);
  notify(done, async () => {
    const current = await readSpell(subject);
    if (current && current.CreateIndex !== ours?.CreateIndex) throw changed;
    await set(subject, before ? (before.Notes ?? "") : null);
    notify(`Undone: ${done}`);
  });
}
