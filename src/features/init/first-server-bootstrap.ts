// The server where `init` ran first starts a new cluster alone. This creates its own tokens. The permission is a
// file that is then deleted, so a server that loses its log cannot create a second datacenter.
import type { Agent } from "../../agent/agent.ts";
import type { ServerPart } from "../../server/server-part.ts";
import { text } from "../../util/bytes.ts";
import { registrationAccess, watchAccess } from "./adopt/adopted-tokens.ts";
import type { WatchToken } from "./adopt/watch-token.ts";
import { FILES, readOwn } from "./init-files.ts";
import { newToken } from "./tokens/machine-tokens.ts";

const RETRY_MS = 1000;

/** The part for a server that has the permission. */
export async function firstServerBootstrap(agent: Agent, watchToken: WatchToken | null): Promise<ServerPart> {
  const { config, platform, server, timers, log, datacenter } = agent;
  const { aclDuties } = server;
  const { tokens } = config.acl;
  const holder = { node: config.nodeName, datacenter, origin: "init" };
  const own = (["agent", "dns"] as const).map((kind) => newToken(kind, holder, platform, tokens[kind]));
  const registrationToken = await readOwn(platform.blobs, FILES.mayBootstrap);
  const adopted = [
    ...(registrationToken === "" ? [] : [registrationAccess(config, registrationToken, platform)]),
    ...(watchToken === null ? [] : [watchAccess(config, watchToken, platform)]),
  ];
  aclDuties.firstPolicies = adopted.map(({ policy }) => policy);
  aclDuties.firstTokens = [...own, ...adopted.map(({ token }) => token)];
  const file = await platform.blobs.read(FILES.managementToken);
  // A secret from the operator's own configuration is treated as in Consul.
  aclDuties.createsManagementOnce = file !== null && text(file).trim() === tokens.initialManagement;
  let isBusy = false;
  const finish = async (): Promise<void> => {
    // The caller may be in the middle of applying an entry.
    await Promise.resolve();
    await aclDuties.settingUp;
    // Without the file, the next start would create none of them.
    if (!aclDuties.isSetUp) throw new Error("its tokens are not stored yet");
    aclDuties.firstTokens = [];
    await platform.blobs.delete(FILES.mayBootstrap);
  };
  const step = (): void => {
    // A first server that was killed before it deleted the file may never lead again.
    if (isBusy || !(server.leading || aclDuties.isSetUp)) return;
    isBusy = true;
    finish().catch(async (error: unknown) => {
      log.warn("failed to finish the new datacenter, will retry", { error });
      await timers.sleep(RETRY_MS);
      isBusy = false;
      step();
    });
  };
  return { led: step, commandDone: step };
}
