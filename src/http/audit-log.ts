// The audit log: two JSON lines for every HTTP request, one at its start and one with its status. They follow Consul
// Enterprise's layout (https://developer.hashicorp.com/consul/docs/monitor/log/audit). Bodies are never logged.
import type { Rights } from "../acl/rights.ts";
import type { Agent } from "../agent/agent.ts";
import type { RotatedFile } from "../platform.ts";
import { OperationalError } from "../types/error.ts";
import { andThen } from "../util/and-then.ts";
import { uuid } from "../util/bytes.ts";
import { escapeOf } from "../util/json.ts";
import { LINE_BREAKERS } from "../util/line-breakers.ts";
import type { Counter } from "../util/metric-instruments.ts";
import { QueryString } from "./query-string.ts";
import type { Reply } from "./reply.ts";
import type { HttpRequest } from "./request.ts";
import { redacted } from "./canonical-path.ts";
import { tokenOf } from "./request-token.ts";

/** Matches a token ID in a path, for masking. Users can easily send the secret instead of the accessor by mistake. */
const TOKEN_PATH = /^(\/+v1\/+acl\/+token\/+[\da-f]{8})[^/]+/i;

/** The audit log of one agent. */
export class AuditLog {
  readonly #agent: Agent;
  readonly #failing = new Set<RotatedFile>();
  readonly #dropped: Counter;
  #files: readonly RotatedFile[];

  /** @throws OperationalError if a file cannot be opened. */
  constructor(agent: Agent) {
    const { platform, config, metrics } = agent;
    this.#agent = agent;
    this.#dropped = metrics.counter("audit.dropped", "Counts audit lines that could not be written");
    this.#files = config.auditSinks.map((sink) => {
      if (platform.rotatedFile !== undefined) return platform.rotatedFile(sink);
      throw new OperationalError("unsupported", "audit.enabled: this runtime cannot write files; remove it");
    });
  }

  /** Handles a request and logs it. The request does not wait for its token to be identified. */
  record(request: HttpRequest, handle: () => Reply | Promise<Reply>): Reply | Promise<Reply> {
    const { gate, tokens, platform } = this.#agent;
    const startedMs = platform.wall();
    const described = describe(request);
    const id = uuid(platform.random(16));
    // Identify the token first, because the request may delete it.
    const identified = gate.identify(tokenOf(request, split(request.target)[1]) || tokens.default);
    const log = (wallMs: number, stage: object): void =>
      void andThen(identified, (rights) => this.#write(id, wallMs, rights, { request: described, ...stage }));
    log(startedMs, { stage: "OperationStart" });
    return andThen(handle(), (reply) => {
      log(platform.wall(), { response: { status: String(reply.status) }, stage: "OperationComplete" });
      return reply;
    });
  }

  close(): void {
    for (const file of this.#files) file.close();
    this.#files = [];
  }

  #write(id: string, wallMs: number, rights: Rights | null, fields: object): void {
    const timestamp = new Date(wallMs).toISOString();
    const auth = { accessor_id: rights?.accessorId ?? "unknown" };
    const payload = { id, version: "1", type: "HTTPEvent", timestamp, auth, ...fields };
    const line = `${JSON.stringify({ created_at: timestamp, event_type: "audit", payload }).replace(LINE_BREAKERS, escapeOf)}\n`;
    for (const file of this.#files) {
      try {
        file.write(line);
        if (this.#failing.delete(file)) this.#agent.log.info("The audit log can be written again");
      } catch (error) {
        this.#dropped.add(1);
        if (!this.#failing.has(file))
          this.#agent.log.error("The audit log cannot be written: lines are lost", { error });
        this.#failing.add(file);
      }
    }
  }
}

function split(target: string): [path: string, query: QueryString] {
  const at = target.indexOf("?");
  return at < 0 ? [target, new QueryString("")] : [target.slice(0, at), new QueryString(target.slice(at + 1))];
}

/**
 * Limits on the path, headers and parameters in a line. Even an unauthorized client chooses these texts. Without
 * limits, a few requests would push every other line out of the log.
 */
const PATH_CHARS_MAX = 1024;
const TEXT_CHARS_MAX = 256;
const PARAMS_MAX = 16;

const cut = (text: string, max: number = TEXT_CHARS_MAX): string =>
  text.length <= max ? text : `${text.slice(0, max)}… (${text.length} characters)`;

function describe(request: HttpRequest): object {
  const [path, query] = split(redacted(request.target));
  const params = new Map<string, string>();
  // The first value of a repeated parameter is the one that counts.
  for (const [name, value] of query.pairs)
    if (params.size === PARAMS_MAX) params.set("…", `${query.pairs.length} parameters in all`);
    else if (params.size < PARAMS_MAX && !params.has(cut(name))) params.set(cut(name), cut(value));
  return {
    operation: request.method,
    endpoint: cut(path.replace(TOKEN_PATH, "$1-<hidden>"), PATH_CHARS_MAX),
    remote_addr: request.remoteAddress,
    user_agent: cut(request.header("user-agent") ?? ""),
    host: cut(request.header("host") ?? ""),
    ...(query.text === "" ? {} : { query_params: Object.fromEntries(params) }),
  };
}
