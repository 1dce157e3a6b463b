// Calls that are web requests, or cross a Worker's socket, on a thin link.
import { execFile } from "node:child_process";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { eventuallyWorks } from "../../support/eventually.ts";
import { runtimeCommand, RUNTIMES } from "../../support/process.ts";
import type { ServerProcess } from "../clusters/group.ts";
import { carries, largeList, largePut, prepareWorker, type Route, SECRET, THIN } from "./edges.ts";
import { startFirst, writeRecords } from "./federation-rows.ts";
import { OVERHEAD_MAX } from "./overhead.ts";
import { get, send, TOKEN } from "./requests.ts";
import { type Row, type Scene, type Setup, type SetupName, TOOL } from "./scene.ts";

const GATEWAY_PORT = 8443;
const PLAIN: readonly Setup[] = RUNTIMES.map((runtime) => ({ runtime }));
/** A gateway needs TLS. */
const SECURED: readonly Setup[] = RUNTIMES.map((runtime) => ({ runtime, isSecured: true }));
/** A tunnel's frames are text, and Node does not compress them, so base64 adds a third. */
const TUNNEL_OVERHEAD_MAX = OVERHEAD_MAX * (4 / 3);
/** Each replicated kind has a connection of its own, with a handshake and its polls. */
const FIRST_COPY_OVERHEAD_MAX = 1.35;
const GATEWAY_SECRET = "the-secret-of-client-agents-0123";
const GATEWAY = { ports: { gateway: GATEWAY_PORT }, gateway_token: SECRET };
const ACL = { enabled: true, default_policy: "deny", enable_token_replication: true };
const TOKENS = { agent: TOKEN, replication: TOKEN };
const PRIMARY = { primary_datacenter: "dc1", acl: { ...ACL, tokens: { ...TOKENS, initial_management: TOKEN } } };

async function behindGateway(scene: Scene, dc1: ServerProcess, config = {}): Promise<ServerProcess> {
  await scene.links.between([dc1], [scene.next], THIN);
  const remote = { name: "dc1", address: `https://${dc1.host}:${GATEWAY_PORT}`, token: SECRET };
  return scene.datacenter("dc2", { remote_datacenters: [remote], ...config });
}

async function throughGateway(scene: Scene): Promise<Route> {
  const holder = await startFirst(scene, GATEWAY);
  return { caller: await behindGateway(scene, holder), holder, query: "dc=dc1", name: holder.host };
}

async function fromClientAgent(scene: Scene): Promise<Route> {
  const { address, start } = await prepareWorker(scene);
  const holder = await start({
    CONFIG: `acl { enabled = true, tokens { initial_management = "${TOKEN}" } }`,
    PROCONSUL_GATEWAY_TOKEN: GATEWAY_SECRET,
  });
  await scene.links.between([holder], [scene.next], THIN);
  const caller = await scene.agent("client", {
    retry_join: [address],
    gateway_token: GATEWAY_SECRET,
    acl: { enabled: true, tokens: { agent: TOKEN } },
  });
  return { caller, holder, query: "", name: address };
}

/** Only a server that `init` has set up can invite. It also accepts `TOKEN`. */
async function startWithInit(scene: Scene): Promise<ServerProcess> {
  const place = scene.takePlace();
  const configDir = `-config-dir=${join(scene.dir, "config")}`;
  const dataDir = join(scene.dir, "data");
  const [program, ...words] = [...place.enter, ...runtimeCommand("node"), TOOL, "init", configDir];
  await promisify(execFile)(program!, [...words, "-node=s1", `-bind=${place.address}`, `-data-dir=${dataDir}`]);
  const server = scene.program("s1", place, TOOL, ["agent", configDir, `-client=${place.address}`], scene.runtime);
  const body = JSON.stringify({ SecretID: TOKEN, Policies: [{ Name: "global-management" }] });
  await eventuallyWorks("it has the token", async () => {
    const headers = { "X-Consul-Token": readFileSync(join(dataDir, "management.token"), "utf8").trim() };
    return (await fetch(`${server.base}/v1/acl/token`, { method: "PUT", headers, body })).ok;
  });
  return server;
}

async function invited(scene: Scene): Promise<{ dc1: ServerProcess; edge: ServerProcess }> {
  const { host, address, start } = await prepareWorker(scene);
  const dc1 = await startWithInit(scene);
  await scene.links.between([dc1], [{ host }], THIN);
  const request = { Datacenter: "edge", Address: address };
  const { Invitation } = await send<{ Invitation: string }>(dc1, "operator/invitations/worker", request);
  const edge = await start({ DATACENTERS: "edge", CONFIG: "acl { enabled = true }", PROCONSUL_INVITATION: Invitation });
  return { dc1, edge };
}

async function toInvited(scene: Scene): Promise<Route> {
  const { dc1, edge } = await invited(scene);
  return { caller: dc1, holder: edge, query: "dc=edge", name: "'edge'" };
}

async function fromInvited(scene: Scene): Promise<Route> {
  const { dc1, edge } = await invited(scene);
  const route = { caller: edge, holder: dc1, query: "dc=dc1", name: "'dc1'", listOverheadMax: TUNNEL_OVERHEAD_MAX };
  // Deno's WebSocket offers no compression, so the Worker cannot use it either.
  return scene.runtime === "deno" ? { ...route, putOverheadMax: TUNNEL_OVERHEAD_MAX } : route;
}

const bothWays = (
  way: string,
  setups: readonly Setup[],
  route: (scene: Scene) => Promise<Route>,
  usual: { write: SetupName; list: SetupName },
): Row[] => [
  {
    title: `a large write ${way} crosses a thin link`,
    setups,
    usual: usual.write,
    play: async (scene) => largePut(scene, await route(scene)),
  },
  {
    title: `a large list ${way} crosses a thin link, and fails if that breaks`,
    setups,
    usual: usual.list,
    play: async (scene) => largeList(scene, await route(scene)),
  },
];

const firstCopy: Row = {
  title: "a new datacenter copies ACLs, config entries and keys through a gateway on a thin link",
  setups: SECURED,
  async play(scene) {
    const dc1 = await startFirst(scene, { ...GATEWAY, ...PRIMARY });
    const bytes = await writeRecords(dc1, 40);
    const lists = ["acl/policies?stale", "acl/tokens?stale", "config/service-defaults?stale", "kv/fill/?keys&stale"];
    const counts = async (server: ServerProcess): Promise<string> =>
      String(await Promise.all(lists.map(async (path) => (await get<unknown[]>(server, path)).length)));
    const wanted = await counts(dc1);
    await carries(
      scene,
      [[dc1], scene.next],
      bytes,
      async () => {
        const dc2 = await behindGateway(scene, dc1, {
          primary_datacenter: "dc1",
          acl: { ...ACL, tokens: TOKENS },
          kv_replication: [{ from: "dc1", prefix: "fill/" }],
        });
        await eventuallyWorks("dc2 has all records", async () => {
          // The status needs no token. Before the token has arrived, the lists would cause calls to dc1.
          const status = await (await fetch(`${dc2.base}/v1/acl/replication`)).json();
          return status.ReplicatedTokenIndex > 0 && (await counts(dc2)) === wanted;
        });
      },
      FIRST_COPY_OVERHEAD_MAX,
    );
  },
};

export const GATEWAY_ROWS: readonly Row[] = [
  ...bothWays("through a gateway", SECURED, throughGateway, { write: "bun, secured", list: "deno, secured" }),
  firstCopy,
  ...bothWays("by a client agent of a Worker", PLAIN, fromClientAgent, { write: "node", list: "bun" }),
  ...bothWays("at an invited Worker", PLAIN.slice(0, 1), toInvited, { write: "node", list: "node" }),
  ...bothWays("by an invited Worker", PLAIN, fromInvited, { write: "deno", list: "bun" }),
];
