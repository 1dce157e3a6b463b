// Each server's authenticator. Its code and the JWT library are loaded at the first login or new method.
import type { AclView } from "../../endpoint/acl/server-view.ts";
import { lazy } from "../../util/lazy.ts";
import type { Authenticator } from "./verifiers/authenticator.ts";
import type { LoginHost } from "./verifiers/verifier.ts";

const load = lazy(() => import("./verifiers/authenticator.ts"));
const servers = new WeakMap<AclView, { host: LoginHost; authenticator?: Authenticator }>();

/** Call it once for each server. */
export const provideAuthenticator = (acl: AclView, host: LoginHost): void => void servers.set(acl, { host });

/** The authenticator of the server that has this view. */
export async function authenticatorOf(acl: AclView): Promise<Authenticator> {
  const server = servers.get(acl)!;
  const { Authenticator } = await load();
  return (server.authenticator ??= new Authenticator(server.host));
}
