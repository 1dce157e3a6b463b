// Whether a service, or a subset of it, has an instance that takes requests. The rules are those of the clients.
import { statusOfCheck } from "../../../causes/catalog.ts";
import { healthShape } from "../../../endpoint/health.ts";
import { compileFilter, type Filter } from "../../../filter/filter.ts";
import { checkServiceNodeFields } from "../../../filter/record-fields.ts";
import type { InstanceHealth } from "../../../state/reads/results.ts";
import type { StateStore } from "../../../state/store.ts";
import { connectTopic, serviceTopic } from "../../../state/topic.ts";
import { OperationalError } from "../../../types/error.ts";
import type { Work } from "../../../util/interruptible-work.ts";
import { TooLarge } from "./ways.ts";

/** How often the filters of one service's subsets are tried on its instances, for one state of them. */
const TESTS_MAX = 200_000;
/** Compiling a filter takes about as long as handling this many rows. */
const FILTER_ROWS = 64;

/** A subset of a resolver. */
export interface Subset {
  Filter?: string;
  OnlyPassing?: boolean;
}

/** Why a target takes no requests. */
export interface Lack {
  readonly why: "no-instance" | "bad-filter" | "unhealthy" | "maintenance" | "only-passing" | "no-weight";
  /** A critical node that has all its instances, or "". */
  readonly node: string;
  /** One of its instances, as `node/ID`, or "". */
  readonly instance: string;
}

/** The topics that a service's instances touch. */
export const topicsOfService = (service: string): string[] => [serviceTopic(service), connectTopic(service)];

const indexOf = (state: StateStore, service: string): number =>
  Math.max(...topicsOfService(service).map((topic) => state.topicIndex(topic)));

const has = ({ Checks }: InstanceHealth, status: string): boolean => Checks.some(({ Status }) => Status === status);
const inMaintenance = ({ Checks }: InstanceHealth): boolean =>
  Checks.some((check) => statusOfCheck(check) === "maintenance");

/** The instances of one service at one moment. */
export class Instances {
  readonly service: string;
  /** The nodes that they and their sidecars are on. */
  readonly nodes: readonly string[];
  /** All of them are in maintenance, so the service was taken out on purpose. */
  readonly isPlanned: boolean;
  readonly #index: number;
  readonly #own: readonly InstanceHealth[];
  readonly #sidecars: readonly InstanceHealth[];
  readonly #lacks = new Map<string, Lack | null>();
  #tests = 0;

  constructor(state: StateStore, service: string) {
    this.service = service;
    this.#index = indexOf(state, service);
    this.#own = state.healthService(service).value;
    const meshed = state.countInstances(service, true) > 0 ? state.healthService(service, { connect: true }).value : [];
    this.#sidecars = meshed.filter(({ Service }) => Service.Kind === "connect-proxy");
    this.nodes = [...new Set([...this.#own, ...this.#sidecars].map(({ Node }) => Node.Node))];
    this.isPlanned = this.#own.length > 0 && this.#own.every(inMaintenance);
  }

  isCurrent(state: StateStore): boolean {
    return this.#index === indexOf(state, this.service);
  }

  /** Null if an instance takes requests. RE2 must be loaded if the filter needs it. @throws TooLarge */
  *lackOf({ Filter: text = "", OnlyPassing = false }: Subset): Work<Lack | null> {
    const key = `${OnlyPassing} ${text}`;
    let lack = this.#lacks.get(key);
    if (lack === undefined) this.#lacks.set(key, (lack = yield* this.#judge(text, OnlyPassing)));
    return lack;
  }

  *#judge(text: string, isStrict: boolean): Work<Lack | null> {
    let filter: Filter | null = null;
    try {
      if (text !== "") filter = compileFilter(text, checkServiceNodeFields);
    } catch (error) {
      if (!(error instanceof OperationalError)) throw error;
      return { why: "bad-filter", node: "", instance: "" };
    }
    yield text === "" ? 1 : FILTER_ROWS + text.length;
    const out: InstanceHealth[] = [];
    // Sidecars apply the filter to each other, and their metadata may differ from that of their services.
    for (const rows of [this.#own, this.#sidecars]) {
      for (const row of rows) {
        if (++this.#tests > TESTS_MAX) throw new TooLarge();
        yield 1 + (text.length >> 5);
        if (filter !== null && !passes(filter, row)) continue;
        if (whyOut(row, isStrict) === null) return null;
        out.push(row);
      }
      if (out.length > 0) return lackAmong(out, isStrict);
    }
    return { why: "no-instance", node: "", instance: "" };
  }
}

function passes(filter: Filter, row: InstanceHealth): boolean {
  try {
    return filter(healthShape(row));
  } catch (error) {
    // Its pattern takes too many steps. That must not stop the check of other services.
    throw error instanceof OperationalError ? new TooLarge() : error;
  }
}

function whyOut(row: InstanceHealth, isStrict: boolean): Lack["why"] | null {
  if (has(row, "critical")) return inMaintenance(row) ? "maintenance" : "unhealthy";
  const warns = has(row, "warning");
  if (warns && isStrict) return "only-passing";
  return row.Service.Weights[warns ? "Warning" : "Passing"] === 0 ? "no-weight" : null;
}

function lackAmong(out: readonly InstanceHealth[], isStrict: boolean): Lack {
  const whys = new Set(out.map((row) => whyOut(row, isStrict)!));
  const { Node, Service, Checks } = out.find((row) => whyOut(row, isStrict) === "unhealthy") ?? out[0]!;
  const why = whys.size === 1 ? [...whys][0]! : "unhealthy";
  const isLost =
    why === "unhealthy" &&
    out.every((row) => row.Node.Node === Node.Node) &&
    Checks.some(({ ServiceID, Status }) => ServiceID === "" && Status === "critical");
  return { why, node: isLost ? Node.Node : "", instance: `${Node.Node}/${Service.ID}` };
}
