// Finds the API, learns what kind of agent serves it, and sends requests.
import { signal } from "@preact/signals";
import { isObjectOf } from "../../src/causes/overview.ts";
import { keysOf } from "../../src/client/failover/one-address.ts";
import { ClientError, type Query, Transport } from "../../src/client/transport.ts";
import { skewAfter } from "../model/clock.ts";
import { datacenter, root } from "./place.ts";
import { recall, remember, token } from "./settings.ts";

/** The reply of /v1/internal/ui/self. */
interface Self {
  Datacenter: string;
  /** The agent's own node. With ACLs, it needs `?rights`. */
  Node?: string;
  Domain: string;
  ACLs: boolean;
  /** Why this visitor may not write, or empty. */
  ReadOnly: string;
  /** The template for a link to a service's dashboard. */
  DashboardURL?: string;
  /** A Worker's datacenter, which polling would keep awake. */
  Sleeps: boolean;
  /** `init` set this agent up. */
  Managed?: boolean;
  /** It has /v1/routes/health. */
  ChecksRoutes?: boolean;
  /** The agent has only Consul's routes. */
  isConsul?: boolean;
}

export const agent = signal<Self | null>(null);
export let api: Transport;
let address = "";
/** Where the page found the API, without `/v1`. */
export const apiAddress = (): string => address;

const PASS_HEADER = "X-Proconsul-Pass";
const SILENCE_MS = 30_000;

let skewMs = 0;
/** A time of this browser by the agent's clock, to within a second or so. Deadlines of keys are in that time. */
export const serverMs = (localMs = Date.now()): number => localMs + skewMs;

/** Replies hold secrets, so the browser must not keep them on its disk. */
async function uncached(url: string, init?: RequestInit): Promise<Response> {
  const sentMs = Date.now();
  const response = await fetch(url, { ...init, cache: "no-store" });
  skewMs = skewAfter(skewMs, response.headers.get("date"), sentMs, Date.now());
  return response;
}

/** The limit counts silence, so a long reply may take its time on a slow link. */
export const inTime = (): { silenceMs: number } => ({ silenceMs: SILENCE_MS });
export const get = async <T>(path: string, query?: Query, missing?: T): Promise<T> =>
  (await api.read<T>(path, inTime(), query, missing)).value;
export const put = <T>(path: string, query?: Query, body?: object): Promise<T> =>
  api.write<T>("PUT", path, inTime(), query, body);
export const post = <T>(path: string, body: object, query?: Query): Promise<T> =>
  api.write<T>("POST", path, inTime(), query, body);

/** 0 if there was no reply. */
export const statusOf = (error: unknown): number => (error instanceof ClientError ? error.status : 0);
export const isRefusal = (error: unknown): boolean =>
  statusOf(error) >= 400 && statusOf(error) < 500 && statusOf(error) !== 429;

export function messageOf(error: unknown): string {
  if (error instanceof ClientError && error.status > 0)
    return error.body.slice(0, 400) || `The agent answered ${error.status}.`;
  if (error instanceof ClientError || error instanceof DOMException) return "The agent did not answer.";
  return (error as Error).message;
}

/** Trades the one-time code of `proconsul ui` for a pass. */
async function redeemCode(): Promise<void> {
  const code = /^#code=(\w+)$/.exec(location.hash)?.[1];
  if (code === undefined) return;
  history.replaceState(null, "", location.pathname + location.search);
  const response = await fetch(`${root}pass`, { method: "POST", headers: { [PASS_HEADER]: code } });
  if (response.ok) remember("pass", await response.text());
}

/** Looks for the API below the page's prefix, then at the root. @throws ClientError */
export async function connect(): Promise<void> {
  await redeemCode();
  const headers: Record<string, string> = recall("pass") ? { [PASS_HEADER]: recall("pass") } : {};
  const own = document.documentElement.dataset.root ?? "/ui/";
  const prefix = root.endsWith(own) ? root.slice(0, -own.length) : root.replace(/\/[^/]*\/$|\/$/, "");
  let self: Self | null = null;
  for (const base of new Set([prefix, ""])) {
    address = location.origin + base;
    const options = {
      address,
      token,
      headers,
      fetch: uncached,
      // Each request has a time limit of its own.
      silenceMs: Infinity,
      datacenter: datacenter.value || undefined,
    };
    api = new Transport(options, undefined, undefined, keysOf(options));
    self = await get<Self | null>("internal/ui/self", {}, null).catch((error) => {
      // A proxy may answer unknown paths with a page of its own.
      if (error instanceof ClientError && error.isStranger && (error.status < 300 || error.status === 404)) return null;
      throw error;
    });
    if (self !== null) break;
  }
  self ??= await consulSelf();
  datacenter.value ||= self.Datacenter;
  agent.value = self;
}

/** Reads what the agent says about itself again. */
export async function rereadAgent(): Promise<void> {
  const known = agent.peek();
  const self = known?.isConsul ? await consulSelf() : await get<Self>("internal/ui/self");
  if (JSON.stringify(self) !== JSON.stringify(known)) agent.value = self;
}

async function consulSelf(): Promise<Self> {
  type Described = { Config: { Datacenter: string; NodeName: string }; DebugConfig?: { DNSDomain?: string } };
  const [self, aclStatus] = await Promise.all([
    get<Described>("agent/self").catch(() => null),
    get("acl/token/self").then(() => 200, statusOf),
  ]);
  return {
    // The list is sorted by distance, and needs no token.
    Datacenter: self?.Config.Datacenter ?? (await get<string[]>("catalog/datacenters"))[0] ?? "",
    Node: self?.Config.NodeName,
    Domain: (self?.DebugConfig?.DNSDomain ?? "consul").replace(/\.$/, ""),
    ACLs: aclStatus !== 401,
    ReadOnly: "",
    Sleeps: false,
    isConsul: true,
  };
}

/** Whether a node is the Durable Object of a Worker. */
export const isObject = (node: string | undefined): boolean => isObjectOf(agent.value, node);

/** " on app-04", or nothing for a Worker's own node. */
export const onNode = (node: string): string => (isObject(node) ? "" : ` on ${node}`);

export function dnsName(name: string, kind = "service"): string {
  const { Datacenter, Domain } = agent.value!;
  return [name, kind, ...(datacenter.value === Datacenter ? [] : [datacenter.value]), Domain].join(".");
}
