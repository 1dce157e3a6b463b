// Bugs that show only on thin or far links. The trials in ../bounds name those that they find.
import type { Bug } from "./bug.ts";

export const LINK_BUGS: readonly Bug[] = [
  {
    name: "fixed-deadline",
    what: "a batch of entries fails after two seconds whatever its progress, as in version 0.5.0",
    slowLinks: true,
    scenario: "large-values-on-thin-links.json",
    edits: [
      {
        file: "src/rpc/link/liveness.ts",
        find: "#leftMs(): number {",
        // Of the bulk calls, only Raft's entries want to know when they have left.
        replace: `#leftMs(): number {
          if (this.kind === "bulk" && this.#terms.sent) return this.#startedMs + 2000 - this.#timers.now;`,
      },
    ],
  },
  {
    name: "one-raft-call-in-flight",
    what: "Raft messages wait for the reply to the last call, as in version 0.5.0",
    slowLinks: true,
    edits: [{ file: "src/rpc/wire/raft-message-sender.ts", find: "sent: release, ", replace: "" }],
  },
  {
    name: "one-read-index-in-flight",
    what: "a follower's read waits for the read index of an earlier one",
    slowLinks: true,
    edits: [
      {
        file: "src/server/reads/follower-reads.ts",
        find: "this.#sentMs + GATHER_MS",
        replace: "this.#sentMs + 60_000",
      },
    ],
  },
  {
    name: "change-confirmed-again",
    what: "a follower asks the leader before it tells a watch of a change",
    slowLinks: true,
    edits: [
      {
        file: "src/server/reads/follower-reads.ts",
        find: "this.#stopped || (isChange && index > 0)",
        replace: "this.#stopped",
      },
    ],
  },
  {
    name: "entries-sent-twice",
    what: "each batch of entries is sent twice",
    slowLinks: true,
    edits: [
      {
        file: "src/rpc/wire/raft-message-sender.ts",
        find: "if (at !== null) messages =",
        replace: `if (at !== null && entries) client.call({ id, address: at }, MESSAGE_PATH, batch, { kind, workMs: this.#workMs }).catch(() => {});
          if (at !== null) messages =`,
      },
    ],
  },
  {
    name: "snapshot-part-sent-twice",
    what: "each part of a snapshot is sent twice",
    slowLinks: true,
    edits: [
      {
        file: "src/server/snapshots/snapshot-transfer.ts",
        find: "const peer: Peer = { id: to, address: at };",
        replace: `const peer: Peer = { id: to, address: at };
          client.call(peer, SNAPSHOT_PATH, encode(part), PART_CALL).catch(() => {});`,
      },
    ],
  },
  {
    name: "page-asked-twice",
    what: "each page of a list is fetched twice",
    slowLinks: true,
    edits: [
      {
        file: "src/rpc/forward/forward-in-pages.ts",
        find: "const reply = this.page(from, to);",
        replace: "const reply = this.page(from, to).then(() => this.page(from, to));",
      },
    ],
  },
  {
    name: "save-uncompressed",
    what: "a saved snapshot is compressed only after it has crossed the link, as in version 0.5.0",
    slowLinks: true,
    edits: [
      {
        file: "src/agent/serving/snapshot-downloads.ts",
        find: "platform.gzipStreams?.compress(staged.tar()) ?? gzipChunks(staged.tar())",
        replace: "staged.tar()",
      },
      {
        file: "src/http/routes/snapshot.ts",
        find: "import { openSnapshotFile }",
        replace: 'import { gzipChunks } from "../../server/snapshots/gzip-chunks.ts";\nimport { openSnapshotFile }',
      },
      {
        file: "src/http/routes/snapshot.ts",
        find: "yield* snapshot.tar();",
        replace: "yield* c.agent.platform.gzipStreams?.compress(snapshot.tar()) ?? gzipChunks(snapshot.tar());",
      },
    ],
  },
  {
    name: "restore-uncompressed",
    what: "a snapshot is unpacked before it goes to the leader, as in version 0.5.0",
    slowLinks: true,
    edits: [
      {
        file: "src/agent/actions/snapshot-upload.ts",
        find: 'isFile === true ? "takes-file" : undefined',
        replace: "undefined",
      },
    ],
  },
  {
    name: "history-deadline",
    what: "a file of the history is asked for again after ten seconds, as in version 0.5.0",
    slowLinks: true,
    edits: [
      {
        file: "src/features/history/journal/fetch-segments.ts",
        find: "workMs: 10_000",
        replace: "workMs: 10_000, limitMs: 10_000",
      },
    ],
  },
  {
    name: "early-entries-refused",
    what: "a witness's message that overtakes its entries is refused, so they are sent again",
    slowLinks: true,
    edits: [
      {
        file: "src/server/witness/witness-polls.ts",
        find: "if (fits) return this.#deliver(message);",
        replace: "return this.#deliver(message);",
      },
    ],
  },
  {
    name: "witness-silent-before-called",
    what: "check-quorum counts a witness as silent while the leader does not call it, as in version 0.6.0",
    slowLinks: true,
    edits: [{ file: "src/raft/lease.ts", find: "witnessAwaitedUntilMs(core, lead, progress),", replace: "" }],
  },
  {
    name: "witness-part-deadline",
    what: "a part of a witness's snapshot is asked for again after eight seconds",
    slowLinks: true,
    edits: [
      { file: "src/server/witness/witness-link.ts", find: "workMs: 8000", replace: "workMs: 8000, limitMs: 8000" },
    ],
  },
  {
    name: "exchange-deadline",
    what: "an exchange of a pool's state fails after ten seconds, as in version 0.5.0",
    slowLinks: true,
    edits: [
      {
        file: "src/agent/pool/state-exchanges.ts",
        find: "workMs: silenceMs",
        replace: "workMs: silenceMs, limitMs: silenceMs",
      },
    ],
  },
  {
    name: "exchanges-overlap",
    what: "a periodic exchange starts while another is crossing a slow link",
    slowLinks: true,
    edits: [
      { file: "src/agent/pool/gossip-calls.ts", find: "hasState && !isJoin && exchanges.isBusy", replace: "false" },
    ],
  },
  {
    name: "pool-sent-back",
    what: "a large state is sent back to the member that has brought it",
    slowLinks: true,
    edits: [{ file: "src/gossip/push-pull.ts", find: "const state = isLarge ?", replace: "const state = false ?" }],
  },
  {
    name: "rate-in-bits",
    what: "a link's rate is measured in bits, and reported as bytes",
    slowLinks: true,
    edits: [
      { file: "src/rpc/link/rate-meter.ts", find: "this.#bytes += bytes;", replace: "this.#bytes += 8 * bytes;" },
    ],
  },
  {
    name: "round-trip-doubled",
    what: "a link's round trip is reported twice as long as it is",
    slowLinks: true,
    edits: [
      {
        file: "src/rpc/link/link.ts",
        find: "this.distance.add(atMs, roundTripMs,",
        replace: "this.distance.add(atMs, 2 * roundTripMs,",
      },
    ],
  },
];
