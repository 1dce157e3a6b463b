// Gives the mesh routes the settings of the requested datacenter. As in Consul, they come from the servers'
// configuration, not from the agent that received the request.
import type { Context } from "../../../http/handler-context.ts";
import type { Reply } from "../../../http/reply.ts";
import type { RouteRow } from "../../../http/route-table.ts";
import { isSilence } from "../../../rpc/reads/answer-cache-entry.ts";
import { OperationalError } from "../../../types/error.ts";
import { meshSettings, type MeshSettings } from "../actions/settings.ts";

/** Asks a server for its settings. */
export const meshSettingsOf = async (c: Context): Promise<MeshSettings> => c.act(meshSettings, null);

const WAIT_MS_MAX = 250;
/** What each agent last heard from its own datacenter. */
const known = new WeakMap<object, MeshSettings>();

/** Like `meshSettingsOf`, but falls back on the last answer if no server replies soon. */
export function meshSettingsOrLast(c: Context): Promise<MeshSettings> {
  if (c.datacenter !== "") return meshSettingsOf(c);
  const { agent } = c;
  const last = known.get(agent);
  const asked = meshSettingsOf(c).then((settings) => (known.set(agent, settings), settings));
  if (last === undefined) return asked;
  return new Promise((resolve, reject) => {
    const timer = agent.timers.after(WAIT_MS_MAX, () => resolve(last));
    void asked
      .then(resolve, (error: unknown) => (isSilence(error) ? resolve(last) : reject(error)))
      .finally(() => agent.timers.cancel(timer));
  });
}

/** Wraps a handler that needs `connect.enabled`. */
export function withMesh(
  handle: (c: Context, settings: MeshSettings) => Reply | Promise<Reply>,
  settingsOf: typeof meshSettingsOf = meshSettingsOf,
): RouteRow["handle"] {
  return async (c) => {
    const settings = await settingsOf(c);
    if (!settings.isEnabled)
      throw new OperationalError("refused", "Connect must be enabled in order to use this endpoint", {
        subcode: "mesh-disabled",
      });
    return handle(c, settings);
  };
}
