// One line about the servers, for the views Now and Cluster.
import { agent } from "../data/agent.ts";
import { useHealth } from "../data/cluster.ts";
import { noLeaderSince } from "../data/connection.ts";
import type { PageReading } from "../data/reads.ts";
import { type Health, serverSummary } from "../../src/causes/servers.ts";

export function summaryOf({ value, error }: PageReading<Health>): string {
  if (agent.value?.Sleeps) return "This datacenter runs in a Durable Object on Cloudflare.";
  return !value || error || noLeaderSince.value !== null ? "" : serverSummary(value);
}

export const ServerSummary = () => <>{summaryOf(useHealth())}</>;
