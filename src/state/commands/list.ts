// The list of commands. See "How to add a command" in DESIGN.md.

export * from "../acl/commands.ts";
export { alertRecordCommand, alertRetireCommand, alertSentCommand } from "./alert.ts";
export { autopilotSetCommand } from "./autopilot.ts";
export { caSetCommand } from "./ca.ts";
export { deregisterCommand, registerCommand } from "./catalog.ts";
export { configDeleteCommand, configSetCommand } from "./config-entry.ts";
export { coordinateCommand } from "./coordinate.ts";
export { factsSetCommand } from "./datacenter-facts.ts";
export { federationSetCommand, replicateCommand } from "./federation.ts";
export { migrationCopyCommand, migrationSetCommand } from "./source-of-truth-fence.ts";
export { invitationCreateCommand, invitationDeleteCommand, invitationUseCommand } from "./invitation.ts";
export { kvForgetCommand, kvReplicateCommand } from "./kv-replication-apply.ts";
export {
  kvCasCommand,
  kvDeleteCasCommand,
  kvDeleteCommand,
  kvDeleteTreeCommand,
  kvLockCommand,
  kvSetCommand,
  kvUnlockCommand,
} from "./kv.ts";
export { kvExpireCommand, kvSetExpiringCommand } from "./kv-expiry.ts";
export { queryDeleteCommand, querySetCommand } from "./prepared-query.ts";
export { sessionCreateCommand, sessionDestroyCommand, sessionExpireCommand } from "./session.ts";
export { timelineStartCommand } from "./backup-timeline.ts";
export { txnCommand } from "./txn.ts";
export { inviteWorkerCommand, noteReplicationTokenCommand } from "./replication-token.ts";
export { countAbsenceCommand } from "./token-purpose.ts";
export { formatVersionSetCommand } from "./format-version.ts";
export { tombstoneReapCommand } from "./tombstone.ts";
export { virtualIpAssignCommand, virtualIpStartCommand } from "./virtual-ip.ts";
export { idempotencyAnswerCommand, idempotencyExpireCommand } from "./idempotency.ts";
export { lockDelayCheckpointCommand } from "./lock-delay.ts";
export { noteInitialTokenCommand } from "./initial-token.ts";
export { urlHandOverCommand, urlRegisterCommand } from "./url.ts";
