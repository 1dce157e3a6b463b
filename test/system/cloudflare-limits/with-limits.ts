// Puts a Worker inside Cloudflare's limits, which local workerd does not enforce: the daily caps on rows and requests,
// the limits on calls, and the frozen clock. local-worker.ts caps the heap. The Worker's code is not changed.
import type { ObjectSocket, ObjectState } from "../../../runtimes/cloudflare/object-state.ts";
import type { ExportedObject, ObjectClass } from "../../../runtimes/cloudflare/worker/lazy-object.ts";
import type { Environment } from "../../../runtimes/cloudflare/worker-variables.ts";
import { Account, type Limits } from "./account.ts";
import { Connections } from "./connections.ts";
import { FrozenClock } from "./frozen-clock.ts";
import { meteredState } from "./metered-state.ts";
import { deliver, real, type Scope } from "./scope.ts";

export { connect } from "./scope.ts";

/** The default export of a Worker. */
export interface Front {
  fetch(request: Request, environment: Environment, context?: unknown): Promise<Response>;
}

/** The Worker and its objects share one isolate here, and so this account. */
const account = new Account();

const newScope = (): Scope => ({ clock: new FrozenClock(), connections: new Connections(account), network: real });

/** Wraps the Worker. `POST /test/limits` changes limits, `DELETE` is midnight, and each returns the usage. */
export function limitedWorker(worker: Front, limits: Limits): Front {
  account.limits = limits;
  return {
    async fetch(request, ...rest) {
      if (new URL(request.url).pathname !== "/test/limits") {
        account.usage.workerRequests += 1;
        return deliver(newScope(), () => worker.fetch(request, ...rest));
      }
      if (request.method === "POST") Object.assign(account.limits, await request.json());
      if (request.method === "DELETE") account.midnight();
      return Response.json(account.usage);
    },
  };
}

/** Wraps a class of objects. */
export function limitedObject(Wrapped: ObjectClass): ObjectClass<Omit<ExportedObject, "__DURABLE_OBJECT_BRAND">> {
  return class {
    readonly #scope = newScope();
    readonly #object: ExportedObject;
    readonly #name: string;

    constructor(state: ObjectState, environment: Environment) {
      this.#name = state.id.name ?? "";
      this.#object = deliver(this.#scope, () => new Wrapped(meteredState(state, account), environment));
    }

    async fetch(request: Request): Promise<Response> {
      if (account.limits.overloaded?.includes(this.#name))
        throw Object.assign(new Error("Durable Object is overloaded. Too many requests queued."), { overloaded: true });
      account.admit("request");
      return deliver(this.#scope, () => this.#object.fetch(request));
    }

    async alarm(...given: []): Promise<void> {
      account.admit("alarm");
      await deliver(this.#scope, () => this.#object.alarm?.(...given));
    }

    async webSocketMessage(socket: ObjectSocket, data: string | ArrayBuffer): Promise<void> {
      account.admit("message");
      await deliver(this.#scope, () => this.#object.webSocketMessage?.(socket, data));
    }

    async webSocketClose(socket: ObjectSocket, code: number, reason: string): Promise<void> {
      await deliver(this.#scope, () => this.#object.webSocketClose?.(socket, code, reason));
    }

    async webSocketError(socket: ObjectSocket, error: unknown): Promise<void> {
      await deliver(this.#scope, () => this.#object.webSocketError?.(socket, error));
    }
  };
}
