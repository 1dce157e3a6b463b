// A local Worker with ACLs on, and the requests that its tests share.
import assert from "node:assert/strict";
import { bundle, HARNESS, LocalWorker, type LocalWorkerOptions } from "./local-worker.ts";

/** Deliberately not a UUID. */
export const SECRET = 'any "old" text, 100% ${of} it';
export const ACL_ON = "acl { enabled = true }";

export const readKeys = (prefix: string): string => `key_prefix "${prefix}" { policy = "read" }\n`;

/** A token with one policy. */
export interface TestToken {
  readonly secret: string;
  change(rules: string): Promise<unknown>;
  delete(): Promise<unknown>;
}

export class AclWorker {
  readonly worker: LocalWorker;

  private constructor(worker: LocalWorker) {
    this.worker = worker;
  }

  static async start(given: Record<string, string>, options: Partial<LocalWorkerOptions> = {}): Promise<AclWorker> {
    const bindings = { CONFIG: ACL_ON, PROCONSUL_TOKEN: SECRET, ...given };
    return new AclWorker(await LocalWorker.start({ code: await bundle(HARNESS), bindings, ...options }));
  }

  ask(token: string, path: string, init: RequestInit = {}): Promise<Response> {
    return this.worker.fetch(path, { ...init, headers: { "X-Consul-Token": token } });
  }

  async status(token: string, path: string, init?: RequestInit): Promise<number> {
    const response = await this.ask(token, path, init);
    await response.body?.cancel();
    return response.status;
  }

  /** Makes a request with the Worker's secret. It must succeed. */
  async manage(path: string, body: unknown, method = "PUT"): Promise<Record<string, string>> {
    const response = await this.ask(SECRET, path, { method, body: body === null ? null : JSON.stringify(body) });
    const text = await response.text();
    assert.equal(response.status, 200, `${path}: ${text}`);
    return JSON.parse(text || "{}") as Record<string, string>;
  }

  async token(Rules: string, fields: object = {}): Promise<TestToken> {
    const Name = crypto.randomUUID();
    const { ID } = await this.manage("/v1/acl/policy", { Name, Rules });
    const { AccessorID, SecretID } = await this.manage("/v1/acl/token", { Policies: [{ ID }], ...fields });
    return {
      secret: SecretID as string,
      change: (rules) => this.manage(`/v1/acl/policy/${ID}`, { Name, Rules: rules }),
      delete: () => this.manage(`/v1/acl/token/${AccessorID}`, null, "DELETE"),
    };
  }
}
