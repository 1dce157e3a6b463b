// Bugs in the code around consensus: the disk, proposals, reads, blocking queries, sessions and transactions.
import type { Bug, Edit } from "./bug.ts";

const edit = (file: string, find: string, replace: string): Edit => ({ file: `src/${file}`, find, replace });

/** Bugs of src/server, src/rpc, src/endpoint and src/state. */
export const SERVER_BUGS: readonly Bug[] = [
  {
    name: "two-write-vote",
    what: "term and vote are two writes, and the vote is answered after the first (hashicorp/raft #661)",
    edits: [
      edit(
        "server/consensus/consensus.ts",
        "      () => this.#log.append(effect, this.#machine.configuration.servers.length > 1),\n",
        `      () => {
        const { hardState } = effect;
        if (hardState === null || hardState.vote === null) return this.#log.append(effect);
        const first = this.#log.append({ ...effect, hardState: { term: hardState.term, vote: null } });
        const second = this.#log.append({ entries: [], hardState });
        if (second !== undefined) second.catch(() => {});
        return first;
      },
`,
      ),
    ],
  },
  {
    name: "sync-error-ignored",
    what: "a failed sync counts as done (fsyncgate)",
    edits: [
      edit(
        "server/consensus/consensus.ts",
        "      written.then(done, (error: unknown) => this.#writeFailed(error, refused));",
        `      written.then(done, (error: unknown) => {
        if (error instanceof OperationalError && error.code === "disk-full") this.#writeFailed(error, refused);
        else done();
      });`,
      ),
    ],
  },
  {
    name: "disk-full-ignored",
    what: "what a full disk refused counts as written",
    edits: [
      edit(
        "server/consensus/consensus.ts",
        "      this.#host.spaceWanted?.();\n      refused();",
        "      this.#host.spaceWanted?.();",
      ),
    ],
  },
  {
    name: "acknowledged-before-commit",
    what: "a write is acknowledged as soon as the leader has it",
    edits: [
      edit(
        "server/consensus/consensus.ts",
        "          if (proposal !== undefined) this.#accepted.set(effect.index + at, { proposal, term: effect.term });",
        `          if (proposal === undefined) continue;
          this.#accepted.set(effect.index + at, { proposal, term: effect.term });
          if (this.#machine.configuration.servers.length > 1)
            (proposal as Proposal & { settle?(result: unknown): void }).settle?.({ ok: true, value: true });`,
      ),
    ],
  },
  {
    name: "fate-guessed",
    what: "a proposal that may still be committed is said not to be done",
    edits: [
      edit(
        "server/consensus/consensus.ts",
        "for (const { proposal } of unknown) proposal.failed(outcomeUnknown());",
        'for (const { proposal } of unknown) proposal.failed(rejection("not-leader"));',
      ),
      edit("server/consensus/consensus.ts", "const FATE_MS = 2000;", "const FATE_MS = 50;"),
    ],
  },
  {
    name: "other-entry-acknowledged",
    what: "a proposal is acknowledged when anything is committed at its index",
    edits: [
      edit(
        "server/consensus/consensus.ts",
        "isOwn = accepted?.term === entry.term;",
        "isOwn = accepted !== undefined;",
      ),
      // The first edit needs this one, because proposals for truncated entries would otherwise stop waiting.
      edit("server/consensus/consensus.ts", "if (index < effect.fromIndex) continue;", "if (index > 0) continue;"),
    ],
  },
  {
    name: "applied-out-of-order",
    what: "entries that are committed together are applied from the last to the first",
    edits: [
      edit(
        "server/consensus/consensus.ts",
        "for (const entry of effect.entries) this.#commit(entry);",
        "for (const entry of effect.entries.toReversed()) this.#commit(entry);",
      ),
    ],
  },
  {
    name: "applied-twice",
    what: "after a restart the last entries before the snapshot are applied once more",
    edits: [
      edit(
        "server/consensus/consensus.ts",
        "applied: options.snapshot?.index ?? 0,",
        "applied: Math.max(options.loaded.base.index, (options.snapshot?.index ?? 0) - 3),",
      ),
    ],
  },
  {
    name: "snapshot-skips-an-entry",
    what: "a snapshot says that it holds one entry more than it does",
    edits: [
      edit(
        "server/consensus/consensus.ts",
        "    return { index, term, configuration, configurationIndex };",
        `    const next = this.#machine.termAt(index + 1);
    return next === null || this.#machine.commitIndex < index
      ? { index, term, configuration, configurationIndex }
      : { index: index + 1, term: next, configuration, configurationIndex };`,
      ),
    ],
  },
  {
    name: "snapshot-without-configuration",
    what: "a snapshot carries the first configuration, not the one of its index",
    edits: [
      edit(
        "server/consensus/consensus.ts",
        "this.#machine.configurationAt(index);",
        "this.#machine.configurationAt(1);",
      ),
    ],
  },
  {
    name: "compacted-before-durable",
    what: "the log is cut before the snapshot that replaces it is durable",
    edits: [
      edit(
        "server/snapshots/snapshot-taker.ts",
        "      this.#snapshotBytes = await saveSnapshot(platform.blobs, timers, point, view);",
        "      this.#host.taken(point);\n      await saveSnapshot(platform.blobs, timers, point, view);",
      ),
    ],
  },
  {
    name: "batch-not-current",
    what: "a server answers a client agent's batch of reads from what it has",
    edits: [edit("rpc/forward/serve-batch.ts", "isCurrent(consistency)", 'isCurrent("stale")')],
  },
  {
    name: "follower-answers-default-reads",
    what: "a default read is answered by any server from what it has",
    edits: [
      edit("rpc/route/route.ts", 'if (consistency === "stale")\n', 'if (consistency !== "consistent")\n'),
      edit(
        "server/reads/reads.ts",
        "if (!isStale && !server.leading) return",
        'if (request.read.consistency === "consistent" && !server.leading) return',
      ),
      edit(
        "server/reads/reads.ts",
        '(request.read.consistency === "consistent" || !server.sure)',
        'request.read.consistency === "consistent"',
      ),
    ],
  },
  {
    name: "stale-leader-answers",
    what: "a leader answers default reads without its lease",
    edits: [edit("server/server.ts", " && this.#running.raft.canReadLocally(this.#options.platform.now());", ";")],
  },
  {
    name: "read-before-first-commit",
    what: "a new leader answers before it knows what is committed",
    edits: [
      edit(
        "raft/lease.ts",
        "if (lead === null || core.commitIndex < lead.termStart) return false;",
        "if (lead === null) return false;",
      ),
      edit(
        "server/leadership.ts",
        "    if (raft.commitIndex > appliedIndex || raft.termAt(appliedIndex) !== raft.term) return;\n",
        "    if (raft.commitIndex > appliedIndex) return;\n",
      ),
    ],
  },
  {
    name: "late-answer-not-confirmed",
    what: "a blocking query that waited is answered by who leads no more",
    edits: [
      edit(
        "server/reads/reads.ts",
        "isStale || this.#stopped || server.readable",
        "isStale || request.read.index >= 0",
      ),
      edit(
        "server/reads/reads.ts",
        "if (request.read.index === 0 || this.#stopped || this.#host.server.readable) return this.#answer(shared);",
        "if (request.read.index >= 0) return this.#answer(shared);",
      ),
      edit("server/reads/invalidate-and-wake.ts", "this.blocking.abandon();", "this.blocking.release();"),
    ],
  },
  {
    name: "answers-kept-too-long",
    what: "a kept answer is given again after a change",
    edits: [edit("server/reads/read-cache.ts", "[...topics.map(wholeOf),", "[...topics.slice(1).map(wholeOf),")],
  },
  {
    name: "write-sent-twice",
    what: "a write whose outcome is unknown is sent again",
    edits: [
      edit(
        "rpc/route/forward-in-datacenter.ts",
        'new Set(["not-leader", "no-leader", "unreachable"])',
        'new Set(["not-leader", "no-leader", "unreachable", "timeout", "outcome-unknown"])',
      ),
    ],
  },
  {
    name: "followers-wake-nobody",
    what: "only the server that proposed a change wakes those who wait for it",
    edits: [
      edit(
        "server/applied-store.ts",
        "if (topics.length > 0) for (",
        "if (topics.length > 0 && pending !== null) for (",
      ),
    ],
  },
  {
    name: "wake-up-lost",
    what: "a change soon after the one that was seen wakes nobody",
    edits: [
      edit(
        "server/reads/blocking-queries.ts",
        "Math.max(this.#request.read.index, index), wake",
        "Math.max(this.#request.read.index, index) + 20, wake",
      ),
    ],
  },
  {
    name: "prefix-not-woken",
    what: "a deleted or changed key wakes nobody who waits for a prefix of it",
    edits: [edit("state/topic-waiters.ts", "if (length > keyLength) continue;", "if (length < keyLength) continue;")],
  },
  {
    name: "answered-early",
    what: "a blocking query is answered before its time, although nothing has changed",
    edits: [
      edit(
        "server/reads/blocking-queries.ts",
        "timers.after(waitMs + jitterMs, () => this.finish());",
        "timers.after((waitMs + jitterMs) / 8, () => this.finish());",
      ),
    ],
  },
  {
    name: "index-reset",
    what: "the index of a key that was deleted is 1 again",
    edits: [
      edit(
        "state/tables/kv.ts",
        "return Math.max(1, this.tombstones.get(key) ?? this.#floor.index);",
        "return this.tombstones.get(key) === undefined ? Math.max(1, this.#floor.index) : 1;",
      ),
      edit("endpoint/consul-indexes.ts", "{ raises: [ALL_KEYS] }", "null"),
    ],
  },
  {
    name: "cas-in-advance",
    what: "a compare-and-swap compares when it is proposed, not when it is applied",
    edits: [
      edit(
        "endpoint/kv.ts",
        'return { command: { type: "kv.cas", key, value, flags, index: exactIndex(cas) }, reply: applied };',
        `return (context.state.kvGet(key).value?.ModifyIndex ?? 0) === exactIndex(cas)
        ? { command: { type: "kv.set", key, value, flags }, reply: applied }
        : { answer: false };`,
      ),
    ],
  },
  {
    name: "transaction-not-atomic",
    what: "a transaction that failed leaves behind what it had done",
    edits: [edit("state/commands/txn.ts", "    if (outcome.Errors !== null) tx.rollback();\n", "")],
  },
  {
    name: "session-end-forgotten",
    what: "a session that ends keeps its locks",
    edits: [edit("state/commands/session.ts", "    else kvRelease(tx, key);\n", "")],
  },
  {
    name: "lock-for-everyone",
    what: "a lock that is held is given to another session",
    edits: [
      edit(
        "state/commands/kv.ts",
        "  if (before?.Session !== undefined && before.Session !== session.ID) return null;\n",
        "",
      ),
    ],
  },
  {
    name: "fence-not-raised",
    what: "the LockIndex stays the same from holder to holder",
    edits: [
      edit(
        "state/commands/kv.ts",
        "const next = before?.Session === undefined ? increment(lockIndex) : lockIndex;",
        "const next = lockIndex === 0 ? increment(lockIndex) : lockIndex;",
      ),
    ],
  },
  {
    name: "lock-delay-skipped",
    what: "a lock whose holder's session ended can be taken at once",
    edits: [edit("endpoint/kv.ts", "      if (context.lockDelayed(key)) return { answer: false };\n", "")],
  },
  {
    name: "ttl-from-follower-clock",
    what: "followers let the time of sessions run, without the renewals that only the leader sees",
    edits: [
      edit(
        "server/leader/leader-duties.ts",
        "    if (!this.#leading) return;\n    this.#reaper.changed();\n    this.#sweeper.schedule();\n    let ended",
        "    let ended",
      ),
      edit(
        "server/leader/leader-duties.ts",
        "    this.sessions.clear();\n    if (this.#deferred === null) this.#resumeSessions();\n    else this.#deferred.start();\n",
        "",
      ),
      edit(
        "server/leader/leader-duties.ts",
        "    this.#leading = false;\n    this.sessions.clear();\n",
        "    this.#leading = false;\n",
      ),
    ],
  },
  {
    name: "ttl-lost-on-failover",
    what: "a new leader does not know the sessions that there are",
    edits: [
      edit(
        "server/leader/leader-duties.ts",
        "for (const session of this.#host.server.state.sessions().value) this.sessions.resume(session, now);",
        "",
      ),
    ],
  },
  {
    name: "renewal-ignored",
    what: "renewing a session does not put off its end",
    edits: [edit("endpoint/session.ts", " || !context.renewSession(session)", "")],
  },
];
