// The feature on a server from `init`. A client agent never loads this.
import type { Agent } from "../../agent/agent.ts";
import { text } from "../../util/bytes.ts";
import { FILES } from "../init/init-files.ts";
import { signers } from "../init/keys/signer.ts";
import { recoveryIssuers } from "./routes.ts";

/** Lets the server give out the recovery file. A server that was itself rebuilt also calls the agents of its backup. */
export async function attachServer(agent: Agent): Promise<void> {
  const { platform, server } = agent;
  const signer = signers.get(agent)!;
  recoveryIssuers.set(agent, async () => (await import("./issue-recovery-file.ts")).recoveryIssuer(agent, signer));
  const recall = await platform.blobs.read(FILES.recall);
  if (recall !== null) server.add(await (await import("./recall-members.ts")).recalling(agent, text(recall)));
}
