// Log lines for the situations in which ACLs do not work as configured. Requests trigger them, so they are throttled.
import type { AclConfig } from "../../config/config-types.ts";
import type { Timers } from "../../host/timers.ts";
import type { Logger } from "../telemetry/logger.ts";

const REPEAT_MS = 60_000;

/** The ACL warnings of one agent. */
export class AclWarnings {
  readonly #acl: AclConfig;
  readonly #timers: Timers;
  readonly #logger: Logger;
  readonly #loggedAtMs = new Map<string, number>();

  constructor(acl: AclConfig, timers: Timers, logger: Logger) {
    this.#acl = acl;
    this.#timers = timers;
    this.#logger = logger;
  }

  /** This server has a leader, but its store has no tokens. */
  uninitialized(): void {
    this.#log(
      "error",
      "ACLs ARE NOT ACTIVE: tokens are ignored and default_policy decides. Set acl.enabled on the leader too",
      {
        default_policy: this.#acl.defaultPolicy,
      },
    );
  }

  /** A server of this datacenter ("") or of the primary does not resolve tokens. */
  inactive(datacenter: string): void {
    const server =
      datacenter === "" ? "a server of its datacenter" : `a server of the primary datacenter, ${datacenter}`;
    this.#log(
      "error",
      `ACLs are enabled on this agent, but NOT ACTIVE on ${server}. That server checks no tokens. Set acl.enabled on all servers`,
      { default_policy: this.#acl.defaultPolicy },
    );
  }

  down(error: unknown): void {
    this.#log("warn", "A token cannot be resolved, so down_policy decides", {
      down_policy: this.#acl.downPolicy,
      error,
    });
  }

  tokenInQuery(): void {
    this.#log("warn", "A request used the token query parameter, which proxies may log. Use the X-Consul-Token header");
  }

  #log(level: "warn" | "error", message: string, fields?: Record<string, unknown>): void {
    const { now } = this.#timers;
    if (now < (this.#loggedAtMs.get(message) ?? -Infinity) + REPEAT_MS) return;
    this.#loggedAtMs.set(message, now);
    this.#logger[level](message, fields);
  }
}
