// Whether the agent runs on this machine, so that its address is also that of a service that names none.
import { LOOPBACK } from "../call-fetch.ts";
import { isEdgeRuntime } from "../clock.ts";
import { ClientError } from "../transport.ts";

interface Address {
  address: string;
}

const runtime = globalThis as {
  Deno?: { permissions: { querySync(what: object): { state: string } } };
  process?: {
    getBuiltinModule(name: "os"): { networkInterfaces(): Record<string, Address[]> };
    getBuiltinModule(name: "dns/promises"): { lookup(host: string, options: object): Promise<Address[]> };
  };
};

/** @throws ClientError unless the agent at this URL is known to be on this machine */
export async function requireSameMachine(url: string, service: string): Promise<void> {
  if (LOOPBACK.test(url) || (await isOwnHost(url).catch(() => false))) return;
  throw new ClientError(
    0,
    "",
    `register() needs the Address at which callers reach ${service}, because the agent may be on another machine. ` +
      `For the agent's own address, set Address to ""${runtime.Deno ? ". Deno needs --allow-sys to tell" : ""}`,
  );
}

async function isOwnHost(url: string): Promise<boolean> {
  const { process, Deno } = runtime;
  // Looking must not prompt for a permission.
  const permission = Deno?.permissions.querySync({ name: "sys", kind: "networkInterfaces" }).state ?? "granted";
  if (permission !== "granted" || isEdgeRuntime()) return false;
  const own = Object.values(process!.getBuiltinModule("os").networkInterfaces()).flat();
  const host = new URL(url).hostname.replace(/[[\]]/g, "");
  const found = await process!.getBuiltinModule("dns/promises").lookup(host, { all: true });
  return found.every(
    ({ address }) => /^(127\.|0\.0\.0\.0$|::$)/.test(address) || own.some((each) => each.address === address),
  );
}
