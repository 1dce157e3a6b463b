// The two kinds of datacenter that the shop runs with, both from the installed package.
import { cp } from "node:fs/promises";
import { dirname, join } from "node:path";
import { freePorts } from "../../../support/ports.ts";
import { type AgentProcess, startAgent } from "../../../support/process.ts";
import { agentPorts } from "../../../support/subprocess.ts";
import { type BuiltPackage, succeed } from "../../package/built-package.ts";
import type { Program } from "./program.ts";
import { buildWorker } from "./workerd.ts";

export interface Datacenter {
  readonly port: number;
  readonly token: string;
  /** Starts it with the data that it had. Resolves when it serves. */
  start(): Promise<void>;
  /** Ends it as a deployment does. */
  stop(): Promise<unknown>;
  kill(): Promise<unknown>;
  log(): string;
}

export const commandOf = ({ dir }: BuiltPackage): string => join(dir, "node_modules/proconsul/dist/cli.js");

export async function onWorkers(built: BuiltPackage): Promise<Datacenter> {
  const project = join(built.dir, "../datacenter");
  await succeed(["node", commandOf(built), "new", "worker", "datacenter"], dirname(project));
  // This is what `npm install` would put there, apart from Wrangler.
  await cp(join(built.dir, "node_modules"), join(project, "node_modules"), { recursive: true });
  const startWorker = await buildWorker(project);
  const port = (await freePorts(1))[0]!;
  const token = crypto.randomUUID();
  const runs: Program[] = [];
  const serves = (): Promise<boolean> =>
    fetch(`http://127.0.0.1:${port}/v1/catalog/services`, { headers: { "X-Consul-Token": token } }).then(
      async (reply) => (await reply.text()).includes('"consul"'),
      () => false,
    );
  // Cloudflare gives an object no notice of a deployment.
  const kill = async (): Promise<unknown> => runs.at(-1)?.kill();
  return {
    port,
    token,
    async start() {
      runs.push(startWorker(port, { PROCONSUL_TOKEN: token }));
      await runs.at(-1)!.until("the datacenter serves", serves);
    },
    stop: kill,
    kill,
    log: () => runs.map(({ log }) => log).join(""),
  };
}

export async function onMachine(built: BuiltPackage): Promise<Datacenter> {
  const ports = await agentPorts();
  const options = {
    tool: commandOf(built),
    dataDir: join(built.dir, "../data"),
    ports,
    config: { connect: { enabled: true } },
  };
  const runs: AgentProcess[] = [];
  return {
    port: ports.http,
    token: "",
    start: async () => void runs.push(await startAgent(options)),
    stop: async () => runs.at(-1)?.terminate(),
    kill: async () => runs.at(-1)?.kill(),
    log: () => runs.map((run) => run.log()).join(""),
  };
}
