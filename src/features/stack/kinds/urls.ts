// Services that are URLs. The catalog runs no checks, so they are registered at the agent that is asked.
import { agentArea } from "../../../client/api/agent.ts";
import { segment, type Transport } from "../../../client/transport.ts";
import { registerUrl } from "../../../client/discovery/url-service.ts";
import { pruned, without } from "../bodies.ts";
import type { Body } from "../types.ts";
import { type KindApi, mapReads, type Present } from "./kind.ts";

/** No route returns a check's definition, so the instance's metadata repeats it. */
const SETTINGS = { URL: "url", CheckPath: "check_path", Interval: "check_interval", Timeout: "check_timeout" } as const;
const OWN_META = ["scheme", "base_path", ...Object.values(SETTINGS)];

interface UrlBody {
  readonly Name: string;
  readonly URL: string;
  readonly CheckPath?: string;
  readonly Interval?: string;
  readonly Timeout?: string;
  readonly Tags?: string[];
  readonly Meta?: Record<string, string>;
}

function presentOf(stored: Body): Present {
  const meta = (stored["Meta"] ?? {}) as Body;
  const settings = Object.fromEntries(Object.entries(SETTINGS).map(([field, key]) => [field, meta[key]]));
  const body = pruned({ Name: stored["Service"], ...settings, Tags: stored["Tags"], Meta: without(meta, ...OWN_META) });
  return { kind: "url", name: String(stored["ID"]), body, stored };
}

/** The nodes that have an instance with this ID, by the instance's ID. */
export async function nodesOfUrls(api: Transport, services: readonly string[]): Promise<Map<string, string>> {
  const read = (name: string) => api.read<Body[] | null>(`catalog/service/${segment(name)}`);
  const rows = (await mapReads([...new Set(services)], read)).flatMap(({ value }) => value ?? []);
  return new Map(rows.map(({ ServiceID, Node }) => [String(ServiceID), String(Node)]));
}

/** The kind. */
export const urls: KindApi = {
  async read(api, names) {
    const all = Object.values((await api.read<Record<string, Body>>("agent/services")).value).map(presentOf);
    return all.filter(
      ({ name, body }) => names?.has(name) ?? (body["URL"] !== undefined && body["Interval"] !== undefined),
    );
  },
  needs: (_name, body, access) => (body === null ? [] : [{ resource: "service", name: String(body["Name"]), access }]),
  async write(api, { name: ID, body }) {
    const agent = agentArea(api);
    if (body === null) await agent.deregisterService(ID);
    else {
      const { Name, URL, CheckPath, Interval = "10s", Timeout, Tags, Meta } = body as unknown as UrlBody;
      const settings = pruned({ url: URL, check_path: CheckPath, check_interval: Interval, check_timeout: Timeout });
      await registerUrl(agent, Name, URL, {
        ID,
        Tags,
        Meta: { ...Meta, ...(settings as Record<string, string>) },
        checkPath: CheckPath,
        Check: { Interval, Timeout },
      });
    }
    return true;
  },
};
