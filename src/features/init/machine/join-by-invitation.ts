// Shows an invitation to its servers. The secret goes only to a server that the pinned CA has signed.
import { sha256 } from "@noble/hashes/sha2.js";
import type { Installer } from "../../../cli/io.ts";
import type { AgentConfig } from "../../../config/config-types.ts";
import type { Peers } from "../../../platform.ts";
import { type ErrorCode, OperationalError } from "../../../types/error.ts";
import { equal } from "../../../util/bytes.ts";
import { messageOf } from "../../../util/error-reason.ts";
import { toPem } from "../../ca/pki/encoding.ts";
import { type CertificateInfo, loadPki } from "../../ca/pki/index.ts";
import { askToJoin, type Join, type JoinReply } from "../joining/join-and-renew-calls.ts";
import type { InvitationText } from "../joining/invitation-text.ts";

/** How long to go on while the servers have no leader, or a reply is lost. */
const WAIT_MS_MAX = 60_000;
const PAUSE_MS = 500;
/** Another attempt would get the same answer. */
const FINAL: ReadonlySet<ErrorCode> = new Set(["permission-denied", "conflict", "invalid-request"]);

/** The clocks of the joining machine. */
export interface JoinClock {
  now(): number;
  wall(): number;
  sleep(ms: number): Promise<void>;
}

/** The servers may have moved since the invitation was made, so those of `retry_join` come first. */
export async function withConfiguredServers(
  invitation: InvitationText,
  config: AgentConfig,
  host: Installer,
): Promise<InvitationText> {
  const { found, failures } = await host.serversOf(config);
  const servers = [...new Set([...found, ...invitation.servers])];
  if (servers.length > 0) return { ...invitation, servers };
  throw new OperationalError("unreachable", failures.map(({ text }) => text).join("; "));
}

/** Finds the pinned CA's certificate in a server's handshake. @throws OperationalError */
export async function pinnedAuthority(
  { servers, authorityHash, authority: given, isSecret }: InvitationText,
  host: Installer,
  clock: JoinClock,
): Promise<string> {
  const reasons: string[] = [];
  let hasMetOther = false;
  for (const address of servers) {
    const chain = await host.chainAt(address).catch((error: unknown) => void reasons.push(messageOf(error)));
    if (chain === undefined) continue;
    const authority = [...chain, ...(given ? [given] : [])].find((der) => equal(sha256(der), authorityHash));
    const pki = await loadPki();
    const read = (der: Uint8Array): CertificateInfo => pki.readCertificate(toPem("CERTIFICATE", der));
    // This only makes for a clear error. The next connection verifies the server.
    if (authority === undefined || (given && read(chain[0]!).issuerCommonName !== read(given).commonName)) {
      reasons.push(`${address} has a certificate from another CA`);
      hasMetOther = true;
      continue;
    }
    // The server's own check of the clock comes only after a handshake, which this would fail.
    const { notBeforeMs, notAfterMs } = read(chain[0]!);
    const offMs = Math.max(notBeforeMs - clock.wall(), clock.wall() - notAfterMs);
    if (offMs <= 0) return toPem("CERTIFICATE", authority);
    const way = clock.wall() < notBeforeMs ? "behind" : "ahead of";
    reasons.push(`this machine's clock is at least ${Math.ceil(offMs / 1000)} s ${way} that of ${address}`);
  }
  if (isSecret) throw new OperationalError(hasMetOther ? "permission-denied" : "unreachable", reasons.join("; "));
  throw new OperationalError(
    "unreachable",
    `Cannot join, and the invitation was not sent: ${reasons.join("; ")}. If the servers have moved, name them with -retry-join.`,
  );
}

/** Asks each server in turn, until one decides. A repeat spends no second use. @throws OperationalError */
export async function welcomeFor(
  { servers, secret, isSecret }: InvitationText,
  peers: Peers,
  join: Pick<Join, "node" | "csr">,
  clock: JoinClock,
): Promise<JoinReply> {
  for (const untilMs = clock.now() + WAIT_MS_MAX; ; await clock.sleep(PAUSE_MS)) {
    const reasons: string[] = [];
    for (const address of servers) {
      try {
        return await askToJoin(peers, address, { ...join, secret, wallMs: clock.wall() });
      } catch (error) {
        if (!(error instanceof OperationalError) || FINAL.has(error.code)) throw error;
        // Every server passes on the leader's answer.
        if (reasons.some((reason) => reason.endsWith(`: ${error.message}`))) continue;
        reasons.push(error.message.includes(address) ? error.message : `${address}: ${error.message}`);
      }
    }
    // Its agent repeats the whole join, with the addresses that the names have by then.
    if (isSecret) throw new OperationalError("unreachable", reasons.join("; "));
    if (clock.now() >= untilMs)
      throw new OperationalError(
        "unreachable",
        `No server has accepted or refused the invitation, so run the same command again: ${reasons.join("; ")}`,
      );
  }
}
