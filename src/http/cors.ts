// CORS: https://fetch.spec.whatwg.org/#http-cors-protocol. The operator enables it by setting
// `Access-Control-Allow-Origin` in `http_config.response_headers`. This file then adds the other headers that browsers
// need, unless the operator has set them too.
import { CLUSTER_HEADER, IN_MEMORY_HEADER } from "../types/cluster-pin.ts";
import { ERROR_HEADER } from "../types/error.ts";
import { IDEMPOTENCY_HEADERS } from "./idempotent-write.ts";
import type { HttpRequest } from "./request.ts";

/** The headers that clients read. */
const EXPOSED = [
  "Age",
  "Retry-After",
  "X-Cache",
  "X-Consul-ContentHash",
  "X-Consul-Effective-Consistency",
  "X-Consul-Index",
  "X-Consul-KnownLeader",
  "X-Consul-LastContact",
  "X-Consul-Reason",
  "X-Consul-Results-Filtered-By-ACLs",
  "X-Proconsul-At",
  CLUSTER_HEADER,
  IN_MEMORY_HEADER,
  ERROR_HEADER,
  "X-Proconsul-Expires-At",
  "X-Proconsul-Warning",
  ...IDEMPOTENCY_HEADERS,
].join(", ");
/** How long a browser may cache a preflight reply. */
const REMEMBERED_SECONDS = "600";
const HEADER_NAMES = /^[\w\-, ]+$/;

/** The CORS headers for an agent's configuration. */
export class Cors {
  /** Added to every reply. */
  readonly headers: readonly string[];
  readonly #configured: ReadonlySet<string>;

  /** @param configured `http_config.response_headers` */
  constructor(configured: Readonly<Record<string, string>>) {
    this.#configured = new Set(Object.keys(configured).map((name) => name.toLowerCase()));
    this.headers = this.#unlessConfigured(["Access-Control-Expose-Headers", EXPOSED]);
  }

  /** The headers of a preflight reply. @param methods the methods that the path allows. */
  preflight(request: HttpRequest, methods: string): string[] {
    if (request.header("access-control-request-method") === null) return [];
    const names = request.header("access-control-request-headers") ?? "";
    return this.#unlessConfigured(
      ["Access-Control-Allow-Methods", methods],
      HEADER_NAMES.test(names) ? ["Access-Control-Allow-Headers", names] : [],
      ["Access-Control-Max-Age", REMEMBERED_SECONDS],
    );
  }

  #unlessConfigured(...headers: readonly string[][]): string[] {
    if (!this.#configured.has("access-control-allow-origin")) return [];
    return headers.filter(([name = ""]) => !this.#configured.has(name.toLowerCase())).flat();
  }
}
