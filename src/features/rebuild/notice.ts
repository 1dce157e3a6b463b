// After a datacenter has lost all its servers, `init -rebuild` makes a new one from a backup. That is a new cluster,
// and client agents refuse servers of any cluster but their own. So the new server sends each of them this notice, and
// they move over. Every agent loads this file.
import { type AgentAction, LOCAL_WRITE } from "../../agent/actions/action.ts";
import { decode } from "../../codec/value.ts";
import { noToken } from "../../endpoint/endpoint.ts";
import type { Successor } from "../../rpc/servers/which-cluster.ts";
import { invalid, OperationalError } from "../../types/error.ts";
import { flag, list, record, text } from "../../util/shape-check.ts";

/** A rebuilt server replies to this path with its `Successor`. */
export const SUCCESSOR_PATH = "/rpc/1/successor";

const ASK_MS = 2000;

const form = record<Successor>({ cluster: text, gossipAddress: text, replaces: list(text), isConfirmed: flag });

/**
 * Anybody may send the notice, so it holds only the server's address, and proves nothing. The agent calls that address
 * itself. With `tls.managed`, the handshake then shows a server's certificate from the agent CA. Only the datacenter's
 * servers and its recovery file have that CA's key.
 * @throws OperationalError `conflict` if the cluster that was rebuilt still answers.
 */
export const rebuildNotice: AgentAction<string, void> = {
  ...LOCAL_WRITE,
  name: "rebuild.notice",
  needs: noToken,
  timeoutMs: 3 * ASK_MS,
  async run({ config, network, role }, address) {
    if (!config.tls.isManaged || role.follow === undefined || typeof address !== "string") return;
    const reply = await network.client.call({ id: "", address }, SUCCESSOR_PATH, new Uint8Array(0), ASK_MS);
    const said = decode(reply) as Successor;
    if (form(said) !== null) throw invalid(`${address} is not a rebuilt server`);
    if (!(await role.follow(said))) throw new OperationalError("conflict", "the original cluster still answers");
  },
};
