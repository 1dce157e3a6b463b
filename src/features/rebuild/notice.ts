// Tells a client agent of a rebuilt server. Every agent loads this file.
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
 * It needs no token, and gives only the server's address. The agent asks there, and so gets its proof: with
 * `tls.managed`, the handshake shows a server's certificate from the agent CA, whose key is in the recovery file.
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
