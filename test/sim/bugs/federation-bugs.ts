// Cross-datacenter bugs in routing, forwarding, failover and replication.
import type { Bug, Edit } from "./bug.ts";

const edit = (file: string, find: string, replace: string): Edit => ({ file: `src/${file}`, find, replace });
const bug = (name: string, what: string, ...edits: Edit[]): Bug => ({ name, what, datacenters: 3, edits });

/** Bugs of src/rpc, src/agent and src/replicator that show only with several datacenters. */
export const FEDERATION_BUGS: readonly Bug[] = [
  bug(
    "write-repeated-elsewhere",
    "a write for another datacenter whose answer was lost is sent to another server there",
    edit(
      "rpc/route/datacenter-router.ts",
      'if (code !== "unreachable" && isWrite) throw this.#unknown(datacenter, servers, peer, message);',
      "",
    ),
  ),
  bug(
    "lost-write-denied",
    "of a write whose answer was lost between datacenters it is said that nothing was done",
    edit(
      "rpc/route/datacenter-router.ts",
      'if (code !== "unreachable" && isWrite) throw this.#unknown(datacenter, servers, peer, message);',
      'if (code !== "unreachable" && isWrite) throw this.#unreachable(datacenter, new OperationalError("unreachable", message));',
    ),
  ),
  bug(
    "demoted-for-ever",
    "a server of another datacenter that once gave no answer is never asked again, as long as the WAN pool does not give it up",
    edit("rpc/servers/datacenter-servers.ts", "const DEMOTED_MS = 30_000;", "const DEMOTED_MS = 1e9;"),
    edit("rpc/servers/datacenter-servers.ts", "const RETRY_MS = 2000;", "const RETRY_MS = 1e9;"),
  ),
  bug(
    "given-up-by-hearsay",
    "what the WAN pool says late of a server breaks the calls that it is answering (found by the first runs)",
    edit(
      "rpc/servers/datacenter-servers.ts",
      "else if (!server.isAlive && wasAlive && entry.silentSinceMs === null) void this.#ping(entry);",
      'else if (!server.isAlive && wasAlive) this.#silent(entry, "the WAN pool holds it for failed");',
    ),
    // A write otherwise survives, because its server answers one more ping.
    edit("rpc/route/datacenter-router.ts", "servers.answers(peer)", "Promise.resolve(false)"),
  ),
  bug(
    "one-link-for-all",
    "when one datacenter cannot be reached, requests for all others are refused for a while",
    edit(
      "rpc/route/datacenter-router.ts",
      "    let asked: Asked | null = null;",
      `    const breaker = this as { openUntil?: number };
    if (now() < (breaker.openUntil ?? 0)) throw this.#unreachable(datacenter, new OperationalError("unreachable", "circuit open"));
    let asked: Asked | null = null;`,
    ),
    edit(
      "rpc/route/datacenter-router.ts",
      "        this.#judge(asked, error);\n",
      "        if (!error.isAnswer) breaker.openUntil = now() + 10_000;\n        this.#judge(asked, error);\n",
    ),
  ),
  bug(
    "datacenter-forgotten",
    "a client agent does not tell its server which datacenter a request is for",
    edit(
      "rpc/route/deliver-from-client.ts",
      "handling.call(target, sent);",
      'handling.call(target, { ...sent, datacenter: "" });',
    ),
  ),
  bug(
    "far-wait-skipped",
    "a blocking query of another datacenter forgets its index when it is sent on, and is answered at once",
    edit(
      "rpc/route/route.ts",
      "return inSlices(request, {",
      "if (this.#isRemote(request) && this.#server !== null) return read({ ...request, read: { ...request.read, index: 0 } });\nreturn inSlices(request, {",
    ),
  ),
  bug(
    "far-answers-kept",
    "a server keeps stale answers of another datacenter",
    edit(
      "rpc/route/deliver-from-server.ts",
      "return await router.deliver(",
      'const kept = (this.kept ??= new Map());\nconst key = JSON.stringify([datacenter, request.endpoint.name, request.args]);\nconst isKept = request.endpoint.kind === "query" && read.consistency === "stale" && read.index === 0;\nif (isKept && kept.has(key)) return kept.get(key);\nconst answer = await router.deliver(',
    ),
    edit(
      "rpc/route/deliver-from-server.ts",
      "caller, send });",
      "caller, send });\nif (isKept) kept.set(key, answer);\nreturn answer;",
    ),
  ),
  bug(
    "doubled-call-done-twice",
    "a write of another datacenter that comes twice is carried out twice",
    edit(
      "rpc/forward/serve-forwarded.ts",
      "await outcomes.once(id, run, callerOf(",
      "request.hops > 0 ? await answerer.command({ ...request, write: null }) : await outcomes.once(id, run, callerOf(",
    ),
  ),
  bug(
    "write-id-changes",
    "a server gives a write that it sends on a name of its own, and another one when the write comes again after a restart",
    edit(
      "rpc/forward/received-call.ts",
      "hops, read, write };",
      "hops, read, write: call.leaderOnly ? write : null };",
    ),
  ),
  bug(
    "failover-old-answer",
    "a prepared query takes what another datacenter had when it was last asked",
    edit(
      "agent/serving/prepared-query-failover.ts",
      "  return ({ query, connect, stale }, token) => {\n",
      "  const kept = new Map<string, readonly InstanceHealth[]>();\n  return ({ query, connect, stale }, token) => {\n",
    ),
    edit(
      "agent/serving/prepared-query-failover.ts",
      "        return answer.shared.read.value;\n",
      `        const key = \`\${datacenter} \${query.Name}\`;
        const known = kept.get(key);
        if (known !== undefined) return known;
        if (answer.shared.read.value.length > 0) kept.set(key, answer.shared.read.value);
        return answer.shared.read.value;
`,
    ),
  ),
  bug(
    "failover-once",
    "a prepared query looks in one other datacenter only",
    edit(
      "agent/serving/prepared-query-failover.ts",
      "        else next();\n",
      "        else if (open === 0) end(own, []);\n",
    ),
  ),
  bug(
    "failover-under-own-name",
    "a prepared query says that what another datacenter has is its own's",
    edit(
      "agent/serving/prepared-query-failover.ts",
      "resolve({ datacenter, failovers: asked, nodes });",
      "resolve({ datacenter: own, failovers: asked, nodes });",
    ),
  ),
  bug(
    "replication-gives-up",
    "what is replicated is not asked for any more after some failures, and nobody is told",
    edit(
      "replicator/replicator.ts",
      "    this.#failures += 1;\n    this.#isCaughtUp = false;",
      '    this.#failures += 1;\n    if (this.#failures > 2) {\n      this.#state = "waiting";\n      this.#deadline = null;\n      return [];\n    }\n    this.#isCaughtUp = false;',
    ),
  ),
  bug(
    "copy-keeps-deleted-keys",
    "a copy of keys that is compared anew keeps what is gone at its source",
    edit(
      "replicator/kv.ts",
      "const gone = isTwoWay ? [] : this.#gone(feed, at.After);",
      'const gone = isTwoWay || at.After === "" ? [] : this.#gone(feed, at.After);',
    ),
  ),
  bug(
    "restore-undone-silently",
    "the preview of a restore does not say that two-way keys will return, as in version 0.2.0",
    edit("cli/restore-warning.ts", 'Mode === "two-way" ? [Prefix] : []', "[]"),
  ),
];
