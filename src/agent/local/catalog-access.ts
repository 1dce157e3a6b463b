// Catalog access for anti-entropy and alias checks. Their requests go through `Route` like any others.
import type { Rights } from "../../acl/rights.ts";
import { catalogDeregister, catalogNodeServices, catalogRegister } from "../../endpoint/catalog.ts";
import { healthNode } from "../../endpoint/health.ts";
import type { Gate } from "../../rpc/acl-gate.ts";
import { askedBy, newRequest, onAbort, type Origin, READ_NOW } from "../../rpc/request.ts";
import type { Route } from "../../rpc/route/route.ts";
import type { CatalogRegister } from "../../state/commands/catalog.ts";
import { OperationalError } from "../../types/error.ts";
import type { AgentTokens } from "../agent-tokens.ts";
import type { CatalogClient } from "./anti-entropy.ts";
import { tokenFor } from "./catalog-diff.ts";
import type { AliasQuery } from "./check-runner.ts";
import type { LocalState } from "./local-state.ts";

/** How long an alias waits for its node's checks to change. */
const ALIAS_WAIT_MS = 60_000;
const allChecksOf = (node: string) => ({ of: node, nodeMeta: [], filter: "", near: "" });

/** A server's way to write some of its instances to the catalog, whatever has become of their tokens. */
export interface OwnRight {
  covers(serviceId: string): boolean;
  register(request: CatalogRegister): Promise<void>;
}

/** The catalog for anti-entropy. */
export function catalogClient(route: Route, tokens: AgentTokens, own: OwnRight | null = null): CatalogClient {
  return {
    async nodeServices(node) {
      const { shared } = await route.query(
        newRequest(catalogNodeServices, { node, filter: "" }, askedBy(tokens.agent)),
      );
      const { value } = shared.read;
      return value === null ? null : { node: value.Node, services: [...value.Services] };
    },
    async nodeChecks(node) {
      const { shared } = await route.query(newRequest(healthNode, allChecksOf(node), askedBy(tokens.agent)));
      return [...shared.read.value];
    },
    async register(request, token) {
      try {
        await route.command(newRequest(catalogRegister, request, askedBy(token)));
      } catch (error) {
        const isDenied = error instanceof OperationalError && error.code === "permission-denied";
        if (!isDenied || !own?.covers(request.service?.ID ?? "")) throw error;
        await own.register(request);
      }
    },
    async deregister(request, token) {
      await route.command(newRequest(catalogDeregister, request, askedBy(token)));
    },
  };
}

/** The token with which an alias check reads. */
export function aliasToken(tokens: AgentTokens, local: LocalState, alias: string): string {
  const record = local.checks.get(alias);
  return record === undefined ? "" : tokenFor(record, tokens);
}

/** The rights of an alias check's token. Null if it is invalid, or was replaced while it was loading. */
export function aliasRights(
  gate: Gate,
  tokens: AgentTokens,
  local: LocalState,
  alias: string,
): Rights | null | Promise<Rights | null> {
  const token = aliasToken(tokens, local, alias);
  const rights = gate.identify(token);
  if (!(rights instanceof Promise)) return rights;
  return rights.then((loaded) => (aliasToken(tokens, local, alias) === token ? loaded : null));
}

/** The catalog for alias checks. */
export function aliasQuery(route: Route, tokens: AgentTokens, local: LocalState): AliasQuery {
  const originOf = (alias: string): Origin => askedBy(aliasToken(tokens, local, alias));
  return {
    async nodeChecks(node, index, signal, alias) {
      const read = { ...READ_NOW, index, waitMs: ALIAS_WAIT_MS, onGone: onAbort(signal) };
      const answer = await route.query(newRequest(healthNode, allChecksOf(node), originOf(alias), read));
      return { index: answer.index, checks: answer.shared.read.value };
    },
    async hasService(node, serviceId, alias) {
      const { shared } = await route.query(newRequest(catalogNodeServices, { node, filter: "" }, originOf(alias)));
      return shared.read.value?.Services.some(({ ID }) => ID === serviceId) ?? false;
    },
  };
}
