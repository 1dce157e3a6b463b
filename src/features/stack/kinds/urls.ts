// How `plan`, `apply` and `dump` read and write services that are only a URL with an HTTP check. The agent that is
// asked decides whether it runs the checks, or the servers do.
import { agentArea } from "../../../client/api/agent.ts";
import { segment, type Transport } from "../../../client/transport.ts";
import { registerUrl, sendUrl } from "../../../client/discovery/url-service.ts";
import { URL_NODE } from "../../../types/url-node.ts";
import { pruned, without } from "../bodies.ts";
import { shownCheckPath } from "../check-query.ts";
import type { RecordBody } from "../types.ts";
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

function presentOf(stored: RecordBody): Present {
  const meta = (stored["Meta"] ?? {}) as RecordBody;
  const settings = Object.fromEntries(Object.entries(SETTINGS).map(([field, key]) => [field, meta[key]]));
  const body = pruned({ Name: stored["Service"], ...settings, Tags: stored["Tags"], Meta: without(meta, ...OWN_META) });
  return { kind: "url", name: String(stored["ID"]), body, stored };
}

/** The nodes that have an instance with this ID, by the instance's ID. */
export async function nodesOfUrls(api: Transport, services: readonly string[]): Promise<Map<string, string>> {
  const read = (name: string) => api.read<RecordBody[] | null>(`catalog/service/${segment(name)}`);
  const rows = (await mapReads([...new Set(services)], read)).flatMap(({ value }) => value ?? []);
  return new Map(rows.map(({ ServiceID, Node }) => [String(ServiceID), String(Node)]));
}

/** Looks for URLs among the agent's own services, and on the node that holds those which the servers check. */
export const urls: KindApi = {
  async read(api, names) {
    if (names?.size === 0) return [];
    const { value: own } = await api.read<Record<string, RecordBody>>("agent/services");
    const { value: node } = await api.read<{ Services: Record<string, RecordBody> } | null>(`catalog/node/${URL_NODE}`);
    const byId = new Map(Object.entries({ ...node?.Services, ...own }));
    // An agent shows them by ID even to a token that may not read their node.
    const missing = node ? [] : [...(names ?? [])].filter((id) => !byId.has(id));
    const found = await mapReads(missing, async (id) => (await agentArea(api).service(id)).value as RecordBody | null);
    const all = [...byId.values(), ...found.filter((each) => each !== null)].map(presentOf);
    return all.filter(
      ({ name, body }) => names?.has(name) ?? (body["URL"] !== undefined && body["Interval"] !== undefined),
    );
  },
  needs: (_name, body, access) => (body === null ? [] : [{ resource: "service", name: String(body["Name"]), access }]),
  async write(api, { name: ID, body }) {
    if (body === null) await agentArea(api).deregisterService(ID);
    else {
      const { Name, URL, CheckPath, Interval = "10s", Timeout, Tags, Meta } = body as unknown as UrlBody;
      const path = CheckPath && shownCheckPath(CheckPath);
      const settings = pruned({ url: URL, check_path: path, check_interval: Interval, check_timeout: Timeout });
      // A stack's IDs are its own, through whichever agent it is applied.
      const send = sendUrl(api, false, { "take-over": true });
      await registerUrl(send, Name, URL, {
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
