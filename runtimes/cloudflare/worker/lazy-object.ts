// Loads an object class when its first instance is created. The Worker starts at every location that gets a request,
// and Cloudflare compiles only imported modules, so the Worker starts without the datacenter's code.
import type { AlarmInfo, ObjectSocket, ObjectState } from "../object-state.ts";
import { type Bindings, type Environment, environmentOf } from "../worker-variables.ts";

/** The methods that Cloudflare calls on an object. */
interface Handlers {
  fetch(request: Request): Promise<Response>;
  alarm?(info?: AlarmInfo): Promise<void>;
  webSocketMessage?(socket: ObjectSocket, data: string | ArrayBuffer): Promise<void>;
  webSocketClose?(socket: ObjectSocket, code: number, reason: string): Promise<void>;
  webSocketError?(socket: ObjectSocket, error: unknown): Promise<void>;
}

/** An exported Durable Object. The types from `wrangler types` need the brand, which does not exist at run time. */
export interface ExportedObject extends Handlers {
  __DURABLE_OBJECT_BRAND: never;
}

/** A Durable Object class. */
export type ObjectClass<T = ExportedObject> = new (state: ObjectState, environment: Environment) => T;

/** Returns a proxy class that can be exported before `load` has run. Events wait for the real class, in order. */
export function loadedObject(load: () => Promise<ObjectClass<Handlers>>): ObjectClass {
  return class implements Required<Handlers> {
    declare __DURABLE_OBJECT_BRAND: never;
    readonly #object: Promise<Handlers>;

    constructor(state: ObjectState, bindings: Bindings) {
      this.#object = load().then((Loaded) => new Loaded(state, environmentOf(bindings)));
    }

    async fetch(request: Request): Promise<Response> {
      return (await this.#object).fetch(request);
    }

    async alarm(info?: AlarmInfo): Promise<void> {
      await (await this.#object).alarm?.(info);
    }

    async webSocketMessage(socket: ObjectSocket, data: string | ArrayBuffer): Promise<void> {
      await (await this.#object).webSocketMessage?.(socket, data);
    }

    async webSocketClose(socket: ObjectSocket, code: number, reason: string): Promise<void> {
      await (await this.#object).webSocketClose?.(socket, code, reason);
    }

    async webSocketError(socket: ObjectSocket, error: unknown): Promise<void> {
      await (await this.#object).webSocketError?.(socket, error);
    }
  };
}
