// The leader's side of the recovery file: it makes the file, and knows whether the saved one is up to date.
import { ANONYMOUS_ACCESSOR_ID } from "../../acl/builtin.ts";
import type { Agent } from "../../agent/agent.ts";
import { splitHostPort } from "../../agent/pool/member-address.ts";
import { OperationalError } from "../../types/error.ts";
import { continuousBackups } from "../backup/status.ts";
import { conflict } from "../init/keys/rotation.ts";
import type { Signer } from "../init/keys/signer.ts";
import { secretsInUse } from "../init/secrets/secrets-in-use.ts";
import {
  changesBetween,
  fingerprintOf,
  formatRecovery,
  losesBackup,
  type RecoveryFileContents,
} from "../init/keys/recovery-file.ts";
import type { RecoveryIssuer } from "./routes.ts";
import { savedMark } from "./saved-mark.ts";

const PORTS_MAX = 16;
const WAN_SERVERS_MAX = 16;

function recoveryOf(agent: Agent, signer: Signer): RecoveryFileContents {
  const { config, platform, server, encryption, lan, wan, serverRole, datacenter } = agent;
  const { backup } = config;
  const { isPrimary, primary } = server.federation;
  const ports = [lan.pool.self, ...lan.pool.members].map(({ address }) => Number(splitHostPort(address).port));
  const others = (wan?.pool?.members ?? []).filter(
    ({ name, status }) => status !== "left" && !name.endsWith(`.${datacenter}`),
  );
  return {
    datacenter,
    primaryDatacenter: primary.Datacenter,
    domain: config.domain,
    savedMs: Math.floor(platform.wall()),
    foundedMs: server.state.aclToken(ANONYMOUS_ACCESSOR_ID).value?.CreateTime ?? 0,
    authority: signer.authority.pem,
    rotation: signer.rotationFor(true),
    gossipKey: encryption.keys[0] ?? "",
    caSecrets: config.connect.caSecrets,
    hasMesh: config.connect.enabled,
    grpcPort: config.ports.grpc,
    backup: backup && {
      settings: {
        to: backup.to,
        every: `${backup.everyMs}ms`,
        snapshot_every: `${backup.snapshotEveryMs}ms`,
        keep: `${backup.keepMs}ms`,
        verify: backup.verifies ? "on" : "off",
      },
      keys: continuousBackups.get(agent)?.keyLines ?? [],
    },
    gossipPorts: [...new Set(ports)].slice(0, PORTS_MAX),
    joinWan: others.slice(0, WAN_SERVERS_MAX).map(({ address }) => address),
    replicationToken: isPrimary ? "" : serverRole.replicationToken(),
  };
}

/** The issuer of one server. It works only while that server leads. */
export function recoveryIssuer(agent: Agent, signer: Signer): RecoveryIssuer {
  const { server, resolver, log, datacenter } = agent;
  return {
    status() {
      const mark = savedMark(server.state, datacenter);
      const recovery = recoveryOf(agent, signer);
      const Secrets = secretsInUse(agent, recovery);
      if (mark === null) return { SavedMs: null, Changed: [], Secrets };
      const Changed = changesBetween(mark.fingerprint, fingerprintOf(recovery));
      return { SavedMs: mark.savedMs, Changed, LosesBackup: losesBackup(mark.fingerprint, recovery), Secrets };
    },
    issue(token) {
      // With ACLs off, or with a default policy that allows, anybody has `acl:write`. So a real token is required too.
      const accessorID = agent.gate.peek(token)?.accessorId ?? "";
      if (resolver === null || accessorID === "" || accessorID === ANONYMOUS_ACCESSOR_ID)
        throw new OperationalError("permission-denied", "Permission denied: the recovery file needs ACLs and a token");
      signer.refuseWhileClosed("conflict");
      const recovery = recoveryOf(agent, signer);
      log.info("gave out the recovery file", { accessorID });
      const mark = savedMark(server.state, datacenter);
      const LosesBackup = mark !== null && losesBackup(mark.fingerprint, recovery);
      return { File: formatRecovery(recovery), Fingerprint: fingerprintOf(recovery), LosesBackup };
    },
    async confirm(fingerprint) {
      const recovery = recoveryOf(agent, signer);
      if (fingerprint !== fingerprintOf(recovery)) throw conflict("The keys have changed: save the file again");
      const mark = { savedMs: recovery.savedMs, fingerprint };
      await server.write({ type: "setup.set-facts", saved: mark }, "recovery file saved");
      return true;
    },
  };
}
