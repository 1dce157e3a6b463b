// The cluster workload: wrk scripts, and the server that each one targets.
/** Each value is a new cut of random text. A repeated value would add nothing to the history, and cost too little. */
const put = (bytes: number, keys: number): string => `math.randomseed(os.time())
local letters = {}
for i = 1, ${bytes} + 100000 do letters[i] = string.char(math.random(97, 122)) end
local text = table.concat(letters)
request = function()
  local from = math.random(1, 100000)
  return wrk.format("PUT", "/v1/kv/bench/" .. math.random(0, ${keys - 1}), nil, text:sub(from, from + ${bytes - 1}))
end`;
const PUT = put(200, 10_000);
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
  // These come last, because they replace the values that the others read.
  "put-large": { via: "leader", script: put(40_000, 100) },
  "get-large": { via: "leader", script: get("") },
};
