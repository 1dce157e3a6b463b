// Objects whose code is loaded with the first of them. The Worker in front of them is started wherever somebody asks, and the
// platform compiles of its modules those that are imported: so it starts without a datacenter's code.
import type { ObjectSocket, ObjectState } from "../object-state.ts";
import type { Environment } from "../settings.ts";

/** What the platform calls of an object. */
interface Handlers {
  fetch(request: Request): Promise<Response>;
  alarm?(): Promise<void>;
  webSocketMessage?(socket: ObjectSocket, data: string | ArrayBuffer): Promise<void>;
  webSocketClose?(socket: ObjectSocket, code: number, reason: string): Promise<void>;
  webSocketError?(socket: ObjectSocket, error: unknown): Promise<void>;
}

/** A class of objects, as the platform makes them. */
export type ObjectClass = new (state: ObjectState, environment: Environment) => Handlers;

/** The class that `load` gives, to be exported before it is there. Events wait for it in their order. */
export function loadedObject(load: () => Promise<ObjectClass>): ObjectClass {
  return class implements Required<Handlers> {
    readonly #object: Promise<Handlers>;

    constructor(state: ObjectState, environment: Environment) {
      this.#object = load().then((Loaded) => new Loaded(state, environment));
    }

    async fetch(request: Request): Promise<Response> {
      return (await this.#object).fetch(request);
    }

    async alarm(): Promise<void> {
      await (await this.#object).alarm?.();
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
