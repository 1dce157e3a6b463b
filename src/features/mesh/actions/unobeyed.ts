// Finds the config entries and registrations that sidecars do not obey as written, for the log and for `doctor`.
import { type Need, type Rights, toRead } from "../../../acl/rights.ts";
import { type AgentAction, loadLocal, LOCAL_READ } from "../../../agent/actions/action.ts";
import type { Agent } from "../../../agent/agent.ts";
import type { Logger } from "../../../agent/telemetry/logger.ts";
import { entryNeeds } from "../../../endpoint/config-entries.ts";
import { pacer } from "../../../host/async-turns.ts";
import { soon } from "../../../host/inline-or-in-turns.ts";
import { turnsOf } from "../../../host/long-work-turns.ts";
import type { Timers } from "../../../host/timers.ts";
import type { ConfigEntryInput } from "../../../types/records.ts";
import type { XdsProblem, XdsUnobeyed } from "../../../types/xds.ts";
import type { Work } from "../../../util/interruptible-work.ts";
import { stringifyJson } from "../../../util/json.ts";
import { lazy } from "../../../util/lazy.ts";

const ROWS_MAX = 100;
/** The `Kind` of a row that is a registration. */
const PROXY = "proxy";
/** Building a sidecar takes about as long as handling this many bytes. */
const BUILD_BYTES = 16 * 1024;

const loadBuilders = lazy(() => import("../xds/resources/unobeyed.ts"));
/** Records never change, so each is judged once. */
const judged = new WeakMap<object, XdsProblem[]>();

const inTurns = <T>(timers: Timers, work: Work<T>): T | Promise<T> =>
  soon(turnsOf(timers), work, { token: "", name: "xds.unobeyed" });

/** Warns of what sidecars will not obey in an entry that was just written. */
export async function logUnobeyed(log: Logger, entry: ConfigEntryInput, timers: Timers): Promise<void> {
  const work = (await loadBuilders()).judgeEntry(entry);
  for (const { message } of await inTurns(timers, work))
    log.warn("a config entry is not obeyed as written", { kind: entry.Kind, name: entry.Name, problem: message });
}

/** `Needs` is what it takes to see the row's name and problems. */
type Row = XdsUnobeyed & { Needs?: readonly Need[] };
type Subject = readonly [record: object, Kind: string, Name: string, needs: readonly Need[]];

async function rowsOf({ timers }: Agent, subjects: readonly Subject[]): Promise<Row[]> {
  if (subjects.length === 0) return [];
  const { denyingFirst, judgeEntry, judgeProxy, shownProblem } = await loadBuilders();
  const pace = pacer(timers);
  const rows: Row[] = [];
  for (const [record, Kind, Name, Needs] of subjects) {
    if (!judged.has(record)) {
      const problems = await inTurns(timers, (Kind === PROXY ? judgeProxy : judgeEntry)(record as never));
      judged.set(record, problems.map(shownProblem));
      await pace(BUILD_BYTES + stringifyJson(record).length);
    }
    const Problems = judged.get(record)!;
    if (Problems.length > 0) rows.push({ Kind, Name, Problems, Needs });
  }
  return rows.sort(denyingFirst).slice(0, ROWS_MAX);
}

/** A row that the token may not read keeps its kind and its worst effect. Without it, the list could look clean. */
const visible = (rows: Row[], rights: Rights): Row[] =>
  rows.map(({ Needs = [], ...row }) =>
    Needs.every((need) => rights.meets(need))
      ? row
      : { Kind: row.Kind, Name: "", Problems: [{ ...row.Problems[0]!, Message: "" }] },
  );

/** The first such entries of the datacenter. */
export const unobeyedEntries: AgentAction<null, Row[]> = {
  kind: "action",
  name: "xds.unobeyed-entries",
  gateway: { route: null, values: null },
  at: "server",
  isWrite: false,
  isClosedAtGateway: true,
  needs: () => [toRead("operator")],
  visible,
  run: (agent) =>
    rowsOf(
      agent,
      agent.server.state
        .configEntries(null)
        .value.map((entry) => [entry, entry.Kind, entry.Name, entryNeeds(entry.Kind, entry.Name, "read")]),
    ),
};

/** The first such proxies and gateways of this agent. */
export const unobeyedProxies: AgentAction<null, Row[]> = {
  ...LOCAL_READ,
  name: "xds.unobeyed-proxies",
  load: loadLocal,
  needs: (_none, { config }) => [toRead("agent", config.nodeName)],
  visible,
  run(agent) {
    const proxies = [...agent.local.state.services.values()]
      .map(({ service }) => service)
      .filter(({ Kind }) => Kind !== "");
    return rowsOf(
      agent,
      proxies.map((proxy) => [proxy, PROXY, proxy.ID, [toRead("service", proxy.Service)]]),
    );
  },
};
