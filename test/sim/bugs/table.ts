// All bugs that can be planted.
import { ACL_BUGS } from "./acl-bugs.ts";
import { AGENT_BUGS } from "./agent-bugs.ts";
import { ALERT_BUGS } from "./alert-bugs.ts";
import { BACKUP_BUGS } from "./backup-bugs.ts";
import type { Bug } from "./bug.ts";
import { CLIENT_BUGS } from "./client-bugs.ts";
import { EXPIRY_BUGS } from "./expiry-bugs.ts";
import { FAILOVER_BUGS } from "./failover-bugs.ts";
import { FEDERATION_BUGS } from "./federation-bugs.ts";
import { FORMING_BUGS } from "./forming-bugs.ts";
import { JOURNAL_BUGS } from "./journal-bugs.ts";
import { LINK_BUGS } from "./link-bugs.ts";
import { RAFT_BUGS } from "./raft-bugs.ts";
import { READ_REPLICA_BUGS } from "./read-replica-bugs.ts";
import { SERVER_BUGS } from "./server-bugs.ts";
import { SETUP_BUGS } from "./setup-bugs.ts";
import { START_BUGS } from "./start-bugs.ts";

export const BUGS: readonly Bug[] = [
  ...RAFT_BUGS,
  ...SERVER_BUGS,
  ...START_BUGS,
  ...AGENT_BUGS,
  ...FEDERATION_BUGS,
  ...ACL_BUGS,
  ...BACKUP_BUGS,
  ...JOURNAL_BUGS,
  ...SETUP_BUGS,
  ...READ_REPLICA_BUGS,
  ...ALERT_BUGS,
  ...CLIENT_BUGS,
  ...FAILOVER_BUGS,
  ...EXPIRY_BUGS,
  ...FORMING_BUGS,
  ...LINK_BUGS,
];

export function bugNamed(name: string): Bug | undefined {
  return BUGS.find((bug) => bug.name === name);
}
