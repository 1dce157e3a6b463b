// The code in src that only an agent on a machine can reach, and how the Worker's build leaves it out. A datacenter's
// object is a server, and the only one of its group. It takes calls at its gateway, but has no server port.
// The witness is in the same build, and does need Raft's messages and snapshots.
import type { ObjectPlatform } from "../runtimes/cloudflare/platform.ts";
import type { Platform } from "../src/platform.ts";

/** Modules that a Worker imports but can never call, with the names that it imports. */
const MODULES: readonly [path: RegExp, ...names: string[]][] = [
  // A Worker has no network interfaces. An address template that asks for them fails before it gets here.
  [/address-template.interface-list\.ts$/, "InterfaceList"],
  [/address-template.interface-attributes\.ts$/, "attributeOf", "moved"],
  // It is the only server.
  [/agent.client-role\.ts$/, "ClientRole"],
  [/ca.client-certificate\.ts$/, "ClientCertificate"],
  [/journal.fetch-segments\.ts$/, "JournalTransfer"],
  // It has no TLS of its own, so it refuses `tls.managed`.
  [/setup.server\.ts$/, "attachServer"],
  [/setup.client-certificate\.ts$/, "keepCertificate"],
  // It has no cipher, so it refuses `encrypt`.
  [/rpc.seal\.ts$/, "Seal"],
  [/rpc.sealed-peers\.ts$/, "noKeyHere", "SealedDoor", "SealedPeers"],
  // It has no files to serve.
  [/hono.dist.utils.mime\.js$/, "getMimeType"],
];

/** Methods that a Worker never calls, by file and class. They throw. */
const NEVER_CALLED: Record<string, string> = {
  // These answer calls on the server port, or run because of one.
  "agent/peer-network.ts PeerNetwork": "peer",
  "agent/keys/encryption.ts Encryption": "peer refuses #change",
  "agent/keys/keyring-pool.ts KeyringPool": "answer run",
  "features/ca/enrolment-server.ts EnrolmentServer": "answer #enrol",
  // These need a gossip key.
  "agent/keys/keyring.ts Keyring": "#askServer #all #refuseInTheClear",
  // These need another server.
  "agent/serving/bootstrap-polling.ts BootstrapDirectory": "#note #unanswered #bootstrap #turnAway #isOfThisGroup",
  "features/alerts/server/own-trouble.ts ServerWatch": "#ask",
  "features/backup/server/compare-server-settings.ts Agreement": "#ask",
  "features/ca/key-encryption-secrets.ts CaSecrets": "#handOver #sharedWith #ownExchange",
  "server/group/quorum-recovery.ts Recovery": "#leave #proceed #leadBy #tell #send",
  "server/witness/witness-link.ts WitnessLink": "#later",
};

/** Methods that a Worker calls to no effect, by file and class. They return at once. */
const WITHOUT_EFFECT: Record<string, string> = {
  // These register handlers for the server port.
  "agent/serving/bootstrap-polling.ts BootstrapDirectory": "serve",
  "features/backup/server/prover.ts Prover": "serve",
  "server/consensus/raft-transport.ts RaftTransport": "serve",
  "server/group/quorum-recovery.ts Recovery": "serve",
  "server/reads/follower-reads.ts FollowerReads": "serve",
  // Only a leaf answers keyring queries that come as events.
  "agent/keys/keyring-pool.ts KeyringPool": "heard",
  // These find no other server.
  "features/alerts/server/alerting.ts Alerting": "serve started #poll",
  "features/alerts/server/own-trouble.ts ServerWatch": "poll",
  "agent/serving/witness-enlistment.ts WitnessEnlistment": "#reconcile",
  "rpc/raft-message-sender.ts MessageSender": "send",
  "server/snapshots/snapshot-transfer.ts SnapshotSender": "send",
  "server/consensus/state-hash-check.ts StateCheck": "serve #round",
};

/** The parts of a platform that an object lacks. If it gains one, this list fails the type check. */
const LACKING: readonly Exclude<keyof Platform, keyof ObjectPlatform>[] = [
  "cipher",
  "dns",
  "exec",
  "host",
  "http2",
  "profile",
  "raftFiles",
  "readFile",
  "rotatedFile",
  "sendStatsd",
  "systemCheck",
  "tls",
];
const PART = `(${LACKING.join("|")})\\b`;
const PART_READ = new RegExp(`(?<![\\w.#])(?:[\\w#]+\\.)*platform\\.${PART}`, "g");
const PART_TAKEN = new RegExp(`const \\{ ${PART} \\} = platform;`, "g");
/** DNS has this method only if the platform has `dns`. */
const NO_RECURSORS = /\bsource\.recurse === undefined/g;

const failure = (name: string): string => `throw new Error("A Worker has no ${name}");`;

/** The files whose methods are listed, from the root. */
export const FILES: readonly string[] = Object.keys({ ...NEVER_CALLED, ...WITHOUT_EFFECT }).map(
  (place) => `src/${place.split(" ")[0]}`,
);

/** The text that replaces each module for machines. A function may stand for a class, so it must not become an arrow. */
export const STUBS: readonly [path: RegExp, contents: string][] = MODULES.map(([path, ...names]) => [
  path,
  names.map((name) => `export const ${name} = function () { ${failure(name)} };`).join(""),
]);

/**
 * Empties the listed methods, and makes the missing parts constants, so that the minifier drops what depends on them.
 * Line numbers stay. @param path from the root @throws Error if a listed method does not exist.
 */
export function withoutMachineCode(path: string, source: string): string {
  for (const list of [NEVER_CALLED, WITHOUT_EFFECT])
    for (const [place, methods] of Object.entries(list)) {
      const [file, owner = ""] = place.split(" ");
      if (path !== `src/${file}`) continue;
      for (const method of methods.split(" "))
        source = withBody(source, owner, method, list === NEVER_CALLED ? failure(`${owner}.${method}`) : "");
    }
  return source
    .replaceAll(PART_READ, (read) => "undefined".padEnd(read.length))
    .replaceAll(NO_RECURSORS, (test) => "true".padEnd(test.length))
    .replaceAll(PART_TAKEN, (_, name) => `const ${name} = undefined;`);
}

/** Relies on the formatter: only the lines that open and close a method's body are indented by two spaces. */
function withBody(source: string, owner: string, method: string, body: string): string {
  const start = `^export class ${owner}\\b(?:.*\\n(?!\\}))*?  (?:async )?${method}[(<](?:.*|\\n[^]*?^  \\).*) \\{$`;
  const pattern = new RegExp(`(${start})([^]*?)(?=^  \\}$)`, "m");
  if (!pattern.test(source)) throw new Error(`${owner}.${method} is gone: update scripts/worker-machine-code.ts`);
  return source.replace(pattern, (_, head, old: string) => head + body + old.replaceAll(/.+/g, ""));
}
