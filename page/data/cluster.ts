// The reads about servers and datacenters that the first view needs too.
import type { Health } from "../../src/causes/servers.ts";
import { api, get, inTime } from "./agent.ts";
import { leader } from "./connection.ts";
import { type PageReading, useRead } from "./reads.ts";

/** An unhealthy cluster answers 429, with the same body. */
const readHealth = async (): Promise<Health> =>
  JSON.parse(
    (await api.ask({ method: "GET", path: "operator/autopilot/health", options: inTime(), outcomes: [429] })).text,
  );

export const useHealth = (): PageReading<Health> => useRead("health", readHealth, leader.value, 5000);

export const useDatacenters = (): string[] =>
  useRead("datacenters", () => get<string[]>("catalog/datacenters"), null, 60_000).value ?? [];
