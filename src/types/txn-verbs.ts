// The verbs of a transaction: https://developer.hashicorp.com/consul/api-docs/txn

/** Consul's verbs of keys. */
export type TxnKVVerb =
  | "set"
  | "cas"
  | "lock"
  | "unlock"
  | "get"
  | "get-or-empty"
  | "get-tree"
  | "check-index"
  | "check-session"
  | "check-not-exists"
  | "delete"
  | "delete-tree"
  | "delete-cas";

/** The verbs of keys that Consul lacks. All but `increment` need a TTL. */
export const ADDED_KV_VERBS = ["set-expiring", "cas-expiring", "expire", "increment"] as const;
/** One of `ADDED_KV_VERBS`. */
export type AddedKVVerb = (typeof ADDED_KV_VERBS)[number];

/** True for one of `ADDED_KV_VERBS`. */
export const isAddedVerb = (verb: string): verb is AddedKVVerb => (ADDED_KV_VERBS as readonly string[]).includes(verb);

/** The verbs of nodes, services and checks. */
export type TxnCatalogVerb = "set" | "cas" | "get" | "delete" | "delete-cas";
