// The leader's side of a Worker's invitation.
import type { Agent } from "../../../agent/agent.ts";
import { originFault } from "../../../config/remote-datacenters.ts";
import { invalid } from "../../../types/error.ts";
import { quote } from "../../../util/quote.ts";
import type { WorkerRequest } from "../endpoints.ts";
import { newToken } from "../tokens/machine-tokens.ts";
import { workerTokens } from "../../invited-worker/known-workers.ts";
import { formatWorkerInvitation } from "../../invited-worker/invitation.ts";
import { proofOf } from "../../invited-worker/tunnel-messages.ts";

/** Every server keeps a socket for each. */
const WORKERS_MAX = 32;
const ADDRESS_CHARS_MAX = 300;

/** The caller has checked the name's form, and that this is the primary. @throws OperationalError */
export async function inviteWorker(
  agent: Agent,
  { Datacenter: datacenter, Address }: WorkerRequest,
): Promise<{ ID: string; Invitation: string }> {
  const { server, platform } = agent;
  const fault = originFault(
    "The Worker's address",
    URL.canParse(Address) && Address.length <= ADDRESS_CHARS_MAX ? Address : "",
  );
  if (fault !== null) throw invalid(fault);
  const address = new URL(Address).origin;
  const invited = workerTokens(server.state);
  if (agent.datacenters().includes(datacenter) && !invited.some(({ Datacenter }) => Datacenter === datacenter))
    throw invalid(
      `The datacenter ${quote(datacenter)} exists. Give the Worker another name, or first remove it from remote_datacenters`,
    );
  if (invited.length >= WORKERS_MAX)
    throw invalid(
      `There are ${WORKERS_MAX} invitations for Workers already: remove one with "proconsul invite delete"`,
    );
  const token = newToken("replication", { node: "", datacenter, origin: `the invitation of ${address}` }, platform);
  await server.write({ type: "setup.invite-worker", token, datacenter, address }, "Worker invited");
  const { AccessorID, SecretID } = token;
  const invitation = {
    datacenter,
    primary: agent.datacenter,
    address,
    token: SecretID,
    key: proofOf("server", SecretID),
  };
  return { ID: AccessorID, Invitation: formatWorkerInvitation(invitation) };
}
