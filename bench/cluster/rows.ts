// The cluster workload: wrk scripts, and the server that each one targets.
const PUT = `local body = string.rep("v", 200)
request = function() return wrk.format("PUT", "/v1/kv/bench/" .. math.random(0, 9999), nil, body) end`;
const get = (query: string): string =>
  `request = function() return wrk.format("GET", "/v1/kv/bench/" .. math.random(0, 99) .. "${query}") end`;

export interface Row {
  readonly via: "leader" | "follower" | "replica";
  readonly script: string;
}

export const ROWS: Readonly<Record<string, Row>> = {
  "put-leader": { via: "leader", script: PUT },
  "put-follower": { via: "follower", script: PUT },
  "get-leader": { via: "leader", script: get("") },
  "get-leader-consistent": { via: "leader", script: get("?consistent") },
  "get-follower": { via: "follower", script: get("") },
  "get-follower-stale": { via: "follower", script: get("?stale") },
  "get-follower-consistent": { via: "follower", script: get("?consistent") },
  "get-replica": { via: "replica", script: get("") },
  "get-replica-stale": { via: "replica", script: get("?stale") },
  "get-replica-consistent": { via: "replica", script: get("?consistent") },
};
