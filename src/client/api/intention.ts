// Intentions: https://developer.hashicorp.com/consul/api-docs/connect/intentions
import type { Intention } from "../../types/intention.ts";
import { type Read, type ReadOptions, type RequestOptions, segment, type Transport } from "../transport.ts";

/** The two ends of a connection. In an intention, "*" stands for every service. */
export type IntentionPair = Record<"source" | "destination", string>;

/** An intention to write. Give either `Action` or `Permissions`. */
export type IntentionInput = Pick<Intention, "SourceName" | "DestinationName"> &
  Partial<Pick<Intention, "Action" | "Permissions" | "Description" | "Meta">>;

/** The rules about which services may connect to each other. */
export interface IntentionArea {
  /** Highest precedence first. */
  list(options?: ReadOptions): Promise<Read<Intention[]>>;
  /** Finds an intention by its ID or its two names. Null if there is none. */
  get(which: string | IntentionPair, options?: ReadOptions): Promise<Read<Intention | null>>;
  /** Creates or replaces the intention between two services. */
  set(intention: IntentionInput, options?: RequestOptions): Promise<void>;
  /** Creates an intention and returns its ID. Fails if the two services already have one. */
  create(intention: IntentionInput, options?: RequestOptions): Promise<string>;
  delete(which: string | IntentionPair, options?: RequestOptions): Promise<void>;
  /** The intentions that apply to a service as a source or a destination, including those with "*". */
  match(by: keyof IntentionPair, service: string, options?: ReadOptions): Promise<Read<Intention[]>>;
  /** True if the source may connect to the destination. */
  check(pair: IntentionPair, options?: ReadOptions): Promise<boolean>;
}

const PATH = "connect/intentions";

const pathOf = (which: string | IntentionPair): string =>
  `${PATH}/${typeof which === "string" ? segment(which) : "exact"}`;
const queryOf = (which: string | IntentionPair): Partial<IntentionPair> => (typeof which === "string" ? {} : which);

/** Creates the intention methods. */
export function intentionArea(transport: Transport): IntentionArea {
  return {
    list: (options) => transport.read(PATH, options),
    get: (which, options) => transport.read(pathOf(which), options, queryOf(which), null),
    async set(intention, options) {
      const pair = { source: intention.SourceName, destination: intention.DestinationName };
      await transport.write("PUT", pathOf(pair), options, pair, intention);
    },
    create: async (intention, options) =>
      (await transport.write<{ ID: string }>("POST", PATH, options, {}, intention)).ID,
    async delete(which, options) {
      await transport.write("DELETE", pathOf(which), options, queryOf(which));
    },
    async match(by, name, options) {
      const read = await transport.read<Record<string, Intention[]>>(`${PATH}/match`, options, { by, name });
      return { ...read, value: read.value[name] ?? [] };
    },
    check: async (pair, options) =>
      (await transport.read<{ Allowed: boolean }>(`${PATH}/check`, options, pair)).value.Allowed,
  };
}
