// Gives the mesh routes the settings of the requested datacenter. As in Consul, they come from the servers'
// configuration, not from the agent that received the request.
import { meshSettings, type MeshSettings } from "../agent/actions/mesh-settings.ts";
import { OperationalError } from "../types/error.ts";
import type { Context } from "./context.ts";
import type { Reply } from "./reply.ts";
import type { RouteRow } from "./route-table.ts";

/** Asks a server for its settings. */
export async function meshSettingsOf(c: Context): Promise<MeshSettings> {
  try {
    return await c.act(meshSettings, null);
  } catch (error) {
    // A server of version 0.1.0 has neither a mesh nor ACLs.
    if (error instanceof OperationalError && error.code === "unsupported")
      return { isEnabled: false, defaultAllow: true };
    throw error;
  }
}

/** Wraps a handler that needs `connect.enabled`. */
export function withMesh(handle: (c: Context, settings: MeshSettings) => Reply | Promise<Reply>): RouteRow["handle"] {
  return async (c) => {
    const settings = await meshSettingsOf(c);
    if (!settings.isEnabled)
      throw new OperationalError("refused", "Connect must be enabled in order to use this endpoint");
    return handle(c, settings);
  };
}
