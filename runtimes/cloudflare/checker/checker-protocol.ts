// The protocol between a datacenter object and its checkers. A checker is an object named
// `<datacenter>:c:<region>:<shard>`, created in that region.
import type { CheckerAnswer, CheckerOrder, CheckerReceipt, CheckerReport } from "../../../src/check/checker-orders.ts";
import type { Checkers } from "../../../src/platform.ts";
import { CHECKER_HEADER, DATACENTER_HEADER } from "../object-protocol.ts";
import type { ObjectNamespace } from "../object-state.ts";

const REPORT_TIMEOUT_MS = 15_000;

/** Identifies a checker. Sent with every order. */
export interface CheckerPlace {
  datacenter: string;
  region: string;
  shard: number;
}

/** An order and the checker it is addressed to. */
export interface PlacedOrder extends CheckerOrder {
  place: CheckerPlace;
}

/** The name of a checker's object. */
export const checkerName = ({ datacenter, region, shard }: CheckerPlace): string =>
  `${datacenter}:c:${region}:${shard}`;

/** Options for `ObjectCheckers`. */
export interface ObjectCheckersOptions {
  objects: ObjectNamespace;
  datacenter: string;
  regions: readonly string[];
  /** Makes a call, and keeps the object awake until it has ended. */
  underWay<T>(call: () => Promise<T>): Promise<T>;
}

/** The checkers of one datacenter. */
export class ObjectCheckers implements Checkers {
  readonly #options: ObjectCheckersOptions;

  constructor(options: ObjectCheckersOptions) {
    this.#options = options;
  }

  get regions(): readonly string[] {
    return this.#options.regions;
  }

  call(region: string, shard: number, order: CheckerOrder): Promise<CheckerAnswer> {
    const { objects, datacenter, underWay } = this.#options;
    const place = { datacenter, region, shard };
    return underWay(async () => {
      const stub = objects.get(objects.idFromName(checkerName(place)), { locationHint: region });
      const answer = await stub.fetch(posted("order", { ...order, place } satisfies PlacedOrder));
      return (await bodyOf(answer)) as CheckerAnswer;
    });
  }
}

/** Sends changed results to the datacenter object. @throws Error if they were not accepted. */
export async function sendReports(
  objects: ObjectNamespace,
  { datacenter, region }: CheckerPlace,
  reports: CheckerReport[],
): Promise<CheckerReceipt> {
  const controller = new AbortController();
  const timer = setTimeout(() => controller.abort(), REPORT_TIMEOUT_MS);
  try {
    const request = new Request(posted("report", { region, reports }), { signal: controller.signal });
    request.headers.set(DATACENTER_HEADER, datacenter);
    const answer = await objects.get(objects.idFromName(datacenter)).fetch(request);
    return (await bodyOf(answer)) as CheckerReceipt;
  } finally {
    clearTimeout(timer);
  }
}

/** Parses a checker's request to the datacenter object. */
export async function readReports(request: Request): Promise<{ region: string; reports: CheckerReport[] }> {
  return (await request.json()) as { region: string; reports: CheckerReport[] };
}

function posted(what: string, body: unknown): Request {
  return new Request(`https://checker.internal/${what}`, {
    method: "POST",
    headers: { "Content-Type": "application/json", [CHECKER_HEADER]: what },
    body: JSON.stringify(body),
  });
}

async function bodyOf(answer: Response): Promise<unknown> {
  if (answer.ok) return answer.json();
  throw new Error(`${answer.status} ${await answer.text()}`);
}
