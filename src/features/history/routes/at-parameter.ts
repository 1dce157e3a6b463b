// `?at=`: runs a route for an earlier moment. A reply must never pass off the present as the past, so a route that did
// not read the past is refused.
import { hasFailover } from "../../../endpoint/prepared-query-failover-order.ts";
import { type ExecuteArgs, queryExecute, type QueryExecution } from "../../../endpoint/prepared-query.ts";
import type { Context } from "../../../http/handler-context.ts";
import { HttpError } from "../../../http/error-replies.ts";
import { refuseBlocked } from "../../../http/access-guard.ts";
import type { Reply } from "../../../http/reply.ts";
import type { RouteRow } from "../../../http/route-table.ts";
import type { Answer } from "../../../rpc/answer.ts";
import type { QueryRequest } from "../../../rpc/request.ts";
import type { Route } from "../../../rpc/route/route.ts";
import { OperationalError } from "../../../types/error.ts";
import { parseMoment } from "../../../util/moment.ts";
import { pastReadOf } from "../endpoints/past-queries.ts";
import { notKept } from "../journal/rows.ts";
import { noPast } from "../no-past.ts";
import { blockedHistories } from "./row-selection.ts";

/** Says which index answered. Clients check it, because Consul ignores `?at=`. */
const AT_HEADER = "X-Proconsul-At";

/** The moment of one HTTP request. */
class PastRequest {
  /** The index of the first answer. Later queries of the same request use it too. */
  index: number | null = null;
  readonly #route: Route;
  readonly #moment: string;
  readonly #blocked: readonly string[];

  constructor(route: Route, moment: string, blocked: readonly string[]) {
    this.#route = route;
    this.#blocked = blocked;
    this.#moment = moment;
  }

  command(): never {
    throw noPast();
  }

  async query<A, R>(request: QueryRequest<A, R>): Promise<Answer<R>> {
    // A folder or a transaction can contain a key whose history is blocked.
    for (const { key, recurse } of pastReadOf(request.endpoint, request.args).keys)
      refuseBlocked(this.#blocked, `/v1/kv/${key}`, recurse);
    const { cache: _cache, ...read } = request.read;
    const answer = await this.#route.query({ ...request, read: { ...read, at: String(this.index ?? this.#moment) } });
    this.index = answer.index;
    if ((request.endpoint as unknown) === queryExecute)
      checkExecution(request.args as ExecuteArgs, answer.shared.read.value as QueryExecution);
    return answer;
  }
}

/** Failover and distances are not in the journal, so a prepared query that needs them is refused. */
function checkExecution(args: ExecuteArgs, { query, nodes }: QueryExecution): void {
  if ((args.near || query.Service.Near) === "_ip") throw noPast();
  if (nodes.length === 0 && hasFailover(query.Service.Failover))
    throw notKept(
      "The query had no instances in this datacenter then, and the journal does not know where it failed over",
    );
}

/** Handles a request that has `?at=`. */
export async function handleAt(row: RouteRow, c: Context): Promise<Reply> {
  if (!row.params.includes("at")) throw noPast();
  if (c.queryOptions().index > 0)
    throw new OperationalError("invalid-request", "Cannot specify ?at with ?index: the past does not change");
  const moment = c.query.get("at") ?? "";
  // This only checks the form. An age counts from the clock of the server that answers.
  parseMoment(moment, 0);
  const blocked = blockedHistories(c);
  refuseBlocked(blocked, row.path.replace("*", "") + c.tail, false);
  const past = (c.target = new PastRequest(c.agent.route, moment, blocked));
  try {
    const { status, headers, body } = await row.handle(c);
    if (past.index === null && (status < 400 || status === 404)) throw noPast();
    return { status, headers: past.index === null ? headers : [...headers, AT_HEADER, String(past.index)], body };
  } catch (error) {
    // "Not found" is an answer about the past too.
    if (error instanceof OperationalError && (error.code === "not-found" || error.status === 404))
      throw new HttpError(error, [AT_HEADER, String(past.index ?? moment)]);
    throw error;
  } finally {
    c.kept = null;
  }
}
