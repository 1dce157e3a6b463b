// Decides whose raw Envoy JSON is obeyed. Some keys of a proxy's `Config` pass JSON straight to Envoy, which gives
// control of the machine that runs it. `service:write` must not be enough for that. So a registration's raw JSON counts
// only if it comes from the agent's own configuration, or its token has `mesh:write`, as `proxy-defaults` needs.
//
// This is checked at each use, not at the registration. So no registration is refused, and those that an earlier
// version or Consul has stored are covered too.
import { toRead, toWrite } from "../../../acl/rights.ts";
import { type AgentAction, authorize, loadLocal, LOCAL_READ } from "../../../agent/actions/action.ts";
import type { Agent } from "../../../agent/agent.ts";
import { tokenFor } from "../../../agent/local/catalog-diff.ts";
import type { LocalService } from "../../../agent/local/local-state.ts";
import { askedBy, newRequest } from "../../../rpc/request.ts";
import { OperationalError } from "../../../types/error.ts";
import type { NodeService } from "../../../types/records.ts";
import type { XdsRawJson } from "../../../types/xds.ts";
import { toUserMap } from "../../../util/user-map.ts";
import { configValue, foldedKey } from "../config-entry/opaque-config.ts";
import { withLocalDefaults } from "../local-proxies.ts";
import { EXTRA_CLUSTERS, RAW_KEYS, type RawKey, withNamedClusters } from "../xds/resources/raw-json.ts";

const FOLDED: ReadonlySet<string> = new Set(RAW_KEYS.map(foldedKey));

/** The keys for which a registration has a value. Every spelling counts, because a merge may change which one wins. */
export function rawKeysIn({ Proxy }: NodeService): RawKey[] {
  const given = new Set(Object.entries(Proxy.Config ?? {}).map(([key, value]) => value && foldedKey(key)));
  return RAW_KEYS.filter((key) => given.has(foldedKey(key)));
}

/** Whether a registration's own raw JSON is obeyed. Null if its token cannot be checked now. */
export async function isTrusted({ route, tokens }: Agent, record: LocalService): Promise<boolean | null> {
  if (record.source === "local") return true;
  try {
    await route.act(newRequest(authorize, [toWrite("mesh")], askedBy(tokenFor(record, tokens))));
    return true;
  } catch (error) {
    if (!(error instanceof OperationalError)) throw error;
    return error.code === "permission-denied" && error.subcode !== "token-unresolved" ? false : null;
  }
}

/** A copy of a proxy without raw JSON. That of `proxy-defaults` then applies. */
export function withoutRawJson(service: NodeService): NodeService {
  const kept = Object.entries(service.Proxy.Config ?? {}).filter(([key]) => !FOLDED.has(foldedKey(key)));
  return { ...service, Proxy: { ...service.Proxy, Config: toUserMap(kept) } };
}

/** The raw JSON that applies to a local proxy. It shows no more than the proxy's registration does. */
export const proxyRawJson: AgentAction<string, XdsRawJson & { Service: string }> = {
  ...LOCAL_READ,
  name: "xds.raw-json",
  load: loadLocal,
  needs: () => [{ ...toRead("service"), scope: "any" }],
  visible(reply, rights) {
    if (!rights.meets(toRead("service", reply.Service))) throw rights.refusal(toRead("service", reply.Service));
    return reply;
  },
  async run(agent, id) {
    const record = agent.local.state.requireService(id);
    const own = rawKeysIn(record.service);
    const Ignored = own.length === 0 || (await isTrusted(agent, record)) ? [] : own;
    const service = Ignored.length === 0 ? record.service : withoutRawJson(record.service);
    const merged = async (service: NodeService): Promise<unknown> =>
      ((await withLocalDefaults(agent, { ...record, service }))?.service ?? service).Proxy.Config;
    const mayReplace = Ignored.length === 0 && own.includes(EXTRA_CLUSTERS);
    const [config, defaults] = await Promise.all([merged(service), mayReplace ? merged(withoutRawJson(service)) : {}]);
    const clusters = withNamedClusters(config, defaults);
    const values = RAW_KEYS.map(
      (key) => [key, (key === EXTRA_CLUSTERS && clusters) || configValue(config, key)] as const,
    );
    return { Service: service.Service, Config: toUserMap(values.filter(([, value]) => value)), Ignored };
  },
};
