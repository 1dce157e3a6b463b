// Looks at the dispatcher of Node's `fetch`. The client cannot import undici, which Node has built in.

/** The part of undici's dispatchers that the client uses. */
export interface UndiciDispatcher {
  readonly constructor: {
    new (options: object): UndiciDispatcher;
    readonly name: string;
    readonly prototype: UndiciDispatcher;
  };
  readonly dispatch: unknown;
  close(): Promise<void>;
}

/** Undefined until undici is loaded. */
export const globalDispatcher = (): UndiciDispatcher | undefined =>
  (globalThis as Record<symbol, UndiciDispatcher | undefined>)[Symbol.for("undici.globalDispatcher.2")];

/** The options of an ordinary `Agent`. Undefined for a proxy, a mock, or one with interceptors. */
export function agentOptions(
  dispatcher: UndiciDispatcher,
): { connect?: unknown; keepAliveTimeout?: number } | undefined {
  const { name, prototype } = dispatcher.constructor;
  const options = Object.getOwnPropertySymbols(dispatcher).find(({ description }) => description === "options");
  if (name === "Agent" && dispatcher.dispatch === prototype.dispatch)
    return options && Reflect.get(dispatcher, options);
}
