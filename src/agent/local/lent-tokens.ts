// A caller that sends a TTL heartbeat or deregisters something lends its token to the agent, which uses it to update
// the catalog if the servers refuse the usual token. This file decides when a lent token is also stored. That happens
// only if the usual token is of no use, so that an admin's secret does not reach the disk without need. See "Tokens of
// the sync" in ../DESIGN.md.
import { type Rights, toWrite } from "../../acl/rights.ts";
import { catalogNodeServices } from "../../endpoint/catalog.ts";
import { checkOwner } from "../../endpoint/catalog-permissions.ts";
import type { Timers } from "../../host/timers.ts";
import type { Gate } from "../../rpc/acl-gate.ts";
import { askedBy, newRequest } from "../../rpc/request.ts";
import type { Route } from "../../rpc/route/route.ts";
import { errorMeans } from "../../types/error-phrases.ts";
import type { AgentTokens } from "../agent-tokens.ts";
import type { Logger } from "../telemetry/logger.ts";
import { tokenFor } from "./catalog-diff.ts";
import { checksBeside, tokensOfInstance } from "./instance-health.ts";
import type { LocalService } from "./local-records.ts";
import type { LocalCheck, LocalState } from "./local-state.ts";
import type { LocalPersistence } from "./persistence.ts";

/** How long an agent that stops waits to hear whether its tokens are valid. */
const ASK_MS = 1000;

/** Dependencies of `LentTokens`. */
export interface LentTokensOptions {
  readonly local: LocalState;
  readonly persistence: LocalPersistence | null;
  readonly route: Route;
  readonly gate: Gate;
  readonly tokens: AgentTokens;
  readonly timers: Timers;
  readonly logger: Logger;
}

/** The tokens that callers have lent to one agent. */
export class LentTokens {
  readonly #options: LentTokensOptions;
  /** The checks whose own token is being looked up. */
  readonly #asking = new WeakSet<LocalCheck>();

  constructor(options: LentTokensOptions) {
    this.#options = options;
  }

  /** True if the agent's own token cannot remove anything from the catalog, as far as the agent knows. */
  get areNeededToRemove(): boolean {
    const { gate, tokens, local } = this.#options;
    const isEnough = gate.peek(tokens.agent)?.meets(toWrite("node", local.nodeName));
    return !(isEnough ?? tokens.agent !== tokens.default);
  }

  /** Notes the token of a heartbeat, and syncs with it what the servers have refused. */
  heartbeat(id: string, token: string): void {
    const { local, gate, persistence } = this.#options;
    if (!gate.isOn) return;
    const record = local.requireCheck(id);
    if (record.heartbeat?.token !== token) {
      const wasKept = record.heartbeat?.isKept === true;
      record.heartbeat = { token, isKept: wasKept && token !== record.token };
      if (wasKept) persistence?.rewrite(record);
      // A request that is on its way may yet be refused.
      for (const each of checksBeside(local, record)) if (each.isDenied === true || !each.inSync) local.resend(each);
    }
    if (token !== record.token && record.source === "remote" && !record.heartbeat.isKept) this.#keepIfNeeded(record);
  }

  /**
   * False if leaving would lose an instance for good, because none of its tokens can register it again.
   * Never rejects.
   */
  async mayLeave(): Promise<boolean> {
    const { local, gate, tokens, timers, logger } = this.#options;
    if (!gate.isOn) return true;
    const secretsOf = (id: string): string[] => tokensOfInstance(local, id).map((each) => tokenFor(each, tokens));
    const deleted = new Set<string>();
    const rights = new Map<string, Rights | null>();
    const asked = Array.from(new Set([...local.services.keys()].flatMap(secretsOf)), async (secret) => {
      if (await this.#isDeleted(secret)) deleted.add(secret);
      // A service that never had a token is not in the catalog unless everybody may put it there.
      else if (secret !== "") rights.set(secret, await gate.identify(secret));
    });
    await Promise.race([Promise.all(asked), timers.sleep(ASK_MS)]);
    for (const record of local.checks.values()) if (deleted.has(record.token)) this.#keep(record);
    const isLost = ([id, { service }]: [string, LocalService]): boolean =>
      secretsOf(id).every(
        (secret) => deleted.has(secret) || rights.get(secret)?.meets(toWrite("service", service.Service)) === false,
      );
    const service = [...local.services].find(isLost)?.[0];
    if (service !== undefined)
      logger.warn("Stopping without leaving, because a service's token cannot register it again", {
        service,
      });
    return service === undefined;
  }

  #keepIfNeeded(record: LocalCheck): void {
    const { gate, tokens } = this.#options;
    const own = tokenFor(record, tokens);
    const isEnough = gate.peek(own)?.meets(checkOwner(record.check));
    if (isEnough === false) return this.#keep(record);
    if (isEnough === true || this.#asking.has(record)) return;
    this.#asking.add(record);
    void (async () => {
      // In an outage a valid token has no rights either. So the heartbeat's token is stored only if a server says that
      // the check's own is deleted.
      if ((await gate.identify(own)) === null && (await this.#isDeleted(own))) this.#keep(record);
      this.#asking.delete(record);
    })();
  }

  /** Stores the token of a check's last heartbeat with the check, so that it survives a restart. */
  #keep(record: LocalCheck): void {
    const { local, persistence } = this.#options;
    const { heartbeat, token, source, check } = record;
    if (heartbeat?.isKept !== false || heartbeat.token === token || source !== "remote") return;
    heartbeat.isKept = true;
    if (local.checks.get(check.CheckID) === record) persistence?.rewrite(record);
  }

  /** Asks a server, because the agent's cache may still have the token. */
  #isDeleted(secret: string): Promise<boolean> {
    const { route, local } = this.#options;
    const request = newRequest(catalogNodeServices, { node: local.nodeName, filter: "" }, askedBy(secret));
    return (async () => route.query(request))().then(
      () => false,
      (error: unknown) => errorMeans(error, "token-unknown"),
    );
  }
}
