// What the token may do, as the agent last said.
import { computed, type Signal, signal } from "@preact/signals";
import { entry } from "../../src/causes/catalog.ts";
import { agent, get, isRefusal, post, rereadAgent, statusOf } from "./agent.ts";
import { isSeen, lostSince } from "./connection.ts";
import { onlyLooks } from "./place.ts";
import { isOnline, RETRY_READ_MS, useRead, writes } from "./reads.ts";

interface Question {
  readonly Resource: string;
  readonly Segment: string;
  readonly Access: "read" | "write";
}

type Answer = Signal<boolean | undefined>;

const QUESTIONS_MAX = 64;
const ASK_AGAIN_MS = 30_000;
const answers = new Map<string, { answer: Answer; askedIn?: number }>();
const waiting: { question: Question; answer: Answer }[] = [];
const round = signal(0);

/** Asks again about the permissions that the page shows. The old answers stand until then. */
export const doubtRights = (): void => void (round.value = round.peek() + 1);

/** Counts the permissions that were denied, and then given. What was refused is then read again. */
export const grants = signal(0);

/** Policies change unannounced, and an agent that returns may have other settings, such as ACLs. */
export function followRights(): void {
  setInterval(() => isSeen.value && !agent.value?.Sleeps && doubtRights(), ASK_AGAIN_MS);
  isSeen.subscribe((seen) => void (seen && doubtRights()));
  let wasLost = false;
  lostSince.subscribe((since) => {
    if (wasLost && since === null) rereadAgent().then(doubtRights, doubtRights);
    wasLost = since !== null;
  });
}

export const whyReadOnly = computed(() => (onlyLooks ? "its address contains “?look”" : (agent.value?.ReadOnly ?? "")));

/** Whether the token has a permission. Undefined until the agent has answered. Questions are sent in batches. */
export function may(Access: Question["Access"], Resource: string, Segment = ""): boolean | undefined {
  if (Access === "write" && whyReadOnly.value !== "") return false;
  if (!agent.value?.ACLs) return true;
  const known = entry(answers, `${Access}/${Resource}/${Segment}`, () => ({ answer: signal(undefined) }));
  const { answer, askedIn } = known;
  known.askedIn = round.value;
  if (askedIn !== round.value && waiting.push({ question: { Resource, Segment, Access }, answer }) === 1)
    setTimeout(askRights);
  return answer.value;
}

/** Whether to offer a control that writes. */
export const canWrite = (resource: string, segment = ""): boolean =>
  isOnline.value && may("write", resource, segment) === true;

/** Whether the token may write anything, and any service. Not known for a Consul, or without ACLs. */
export function useTokenWrites(): { TokenWrites: boolean; WritesServices?: boolean } | undefined {
  const canAsk = agent.value?.ACLs && !agent.value.isConsul;
  const read = async () => (canAsk ? get<{ TokenWrites: boolean }>("internal/ui/self", { rights: true }) : undefined);
  return useRead("rights", read, canAsk, 60_000).value;
}

/** A resource and a name. */
export type Readable = readonly [string, string];

/** Asks the agent now whether the token may read all of these. The agent may have had no ACLs until now. */
export async function stillReads(all: readonly Readable[]): Promise<boolean> {
  if (all.length === 0) return true;
  const allowed = await authorize(all.map(([Resource, Segment]) => ({ Resource, Segment, Access: "read" })));
  if (allowed.every(Boolean)) return true;
  doubtRights();
  return false;
}

/** The answers are undefined if the token is not accepted. */
async function authorize(questions: readonly Question[]): Promise<(boolean | undefined)[]> {
  try {
    return (await post<{ Allow: boolean }[]>("internal/acl/authorize", questions)).map(({ Allow }) => Allow);
  } catch (error) {
    if (!isRefusal(error)) throw error;
    // An old Consul lacks the route. It still refuses the writes that are not allowed.
    return questions.map(() => statusOf(error) !== 403 || undefined);
  }
}

async function askRights(): Promise<void> {
  while (waiting.length > 0) {
    const batch = waiting.splice(0, QUESTIONS_MAX);
    try {
      const allowed = await authorize(batch.map(({ question }) => question));
      const isGranted = batch.some(({ answer }, at) => answer.value === false && allowed[at]);
      for (const [at, { answer }] of batch.entries()) answer.value = allowed[at];
      if (isGranted) for (const count of [grants, writes]) count.value++;
    } catch {
      waiting.push(...batch);
      return void setTimeout(askRights, RETRY_READ_MS);
    }
  }
}
