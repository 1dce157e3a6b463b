// `provider=k8s`: Kubernetes pods that are running and ready.
// https://kubernetes.io/docs/reference/kubernetes-api/workload-resources/pod-v1/
import type { CloudQuery } from "../../src/config/cloud-join.ts";
import { joinHostPort } from "../../src/util/ip-address.ts";
import type { CloudHost } from "./cloud-host.ts";
import { kubernetesAccess } from "./k8s-credentials.ts";
import { allPages, encodeFields, fetchJson } from "./requests.ts";

interface Pod {
  metadata?: { annotations?: Record<string, string> };
  spec?: { containers?: { ports?: { name?: string; containerPort?: number; hostPort?: number }[] }[] };
  status?: { phase?: string; podIP?: string; hostIP?: string; conditions?: { type: string; status: string }[] };
}

/** Holds the name or number of the pod's gossip port. */
const PORT_ANNOTATION = "consul.hashicorp.com/auto-join-port";

/** Lists the address of each matching pod. */
export async function podAddresses(host: CloudHost, query: CloudQuery): Promise<(string | undefined)[]> {
  const access = await kubernetesAccess(host, query.kubeconfig);
  const namespace = encodeURIComponent(query.namespace || "default");
  const list = `${access.url.replace(/\/$/, "")}/api/v1/namespaces/${namespace}/pods`;
  const selectors = { labelSelector: query.label_selector, fieldSelector: query.field_selector };
  const pods = await allPages(async (cursor) => {
    const url = `${list}?${encodeFields({ ...selectors, limit: "500", continue: cursor })}`;
    const page = await fetchJson<{ items?: Pod[]; metadata?: { continue?: string } }>(host, { ...access, url });
    return { items: page.items ?? [], next: page.metadata?.continue };
  });
  const usesHost = /^[1t]/i.test(query.host_network ?? "");
  return pods.filter(isReady).map((pod) => addressOf(pod, usesHost));
}

function isReady({ status }: Pod): boolean {
  const ready = status?.conditions?.find(({ type }) => type === "Ready")?.status ?? "True";
  return status?.phase === "Running" && ready === "True";
}

function addressOf({ metadata, spec, status }: Pod, usesHost: boolean): string | undefined {
  const ip = usesHost ? status?.hostIP : status?.podIP;
  const wanted = metadata?.annotations?.[PORT_ANNOTATION];
  if (!ip || !wanted) return ip;
  const named = spec?.containers?.flatMap(({ ports }) => ports ?? []).find(({ name }) => name === wanted);
  const port = (usesHost ? named?.hostPort : named?.containerPort) ?? Number(wanted);
  return Number.isInteger(port) && port > 0 && port < 65_536 ? joinHostPort(ip, port) : undefined;
}
