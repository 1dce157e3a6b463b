// A Worker for machines to invite. It keeps its address and its data through deployments.
import type { TestContext } from "node:test";
import { bundle, HARNESS, LocalWorker, type WorkerCode } from "../../runtimes/cloudflare/local-worker.ts";
import { eventually, temporaryDir } from "../../support/eventually.ts";
import { freePorts } from "../../support/ports.ts";
import type { Answer } from "../init/machines.ts";

export async function startEdge(
  t: TestContext,
  first: Record<string, string> = {},
  released?: WorkerCode,
): Promise<Edge> {
  const { path: dir, remove } = temporaryDir();
  const [port] = await freePorts(1);
  let code = released ?? (await bundle(HARNESS));
  const bindings = {
    DATACENTERS: "edge",
    CONFIG: "acl { enabled = true }",
    PROCONSUL_TOKEN: "the-first-secret-0123",
    ...first,
  };
  const edge = {
    port: port!,
    address: `http://127.0.0.1:${port}`,
    worker: await LocalWorker.start({ code, bindings, dir, port }),
    get secret() {
      return bindings.PROCONSUL_TOKEN;
    },
    async deploy(changed: Record<string, string> = {}, removed = "") {
      Reflect.deleteProperty(bindings, removed);
      await edge.worker.stop();
      edge.worker = await LocalWorker.start({ code, bindings: Object.assign(bindings, changed), dir, port });
    },
    async upgrade() {
      code = await bundle(HARNESS);
      await edge.deploy();
    },
    async downgrade() {
      code = released!;
      await edge.deploy();
    },
    until: async (what: string, holds: () => unknown) =>
      void (await eventually(`the Worker: ${what}`, async () => Boolean(await holds()))),
    async api(method: string, path: string, token: string, body?: object): Promise<Answer> {
      const reply = await edge.worker.fetch(`/v1/${path}`, {
        method,
        headers: { "X-Consul-Token": token },
        body: body && JSON.stringify(body),
      });
      const text = await reply.text();
      return { status: reply.status, text, json: reply.ok && text !== "" ? JSON.parse(text) : null };
    },
  };
  t.after(() => edge.worker.stop().then(remove));
  return edge;
}

export interface Edge {
  port: number;
  address: string;
  worker: LocalWorker;
  readonly secret: string;
  /** Replaces a released version with this one. */
  upgrade(): Promise<void>;
  /** Deploys the released code again. */
  downgrade(): Promise<void>;
  deploy(changed?: Record<string, string>, removed?: string): Promise<void>;
  until(what: string, holds: () => unknown): Promise<void>;
  api(method: string, path: string, token: string, body?: object): Promise<Answer>;
}
