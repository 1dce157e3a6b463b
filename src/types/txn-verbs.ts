// The verbs of a transaction: https://developer.hashicorp.com/consul/api-docs/txn

/** The verbs of keys. */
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

/** The verbs of nodes, services and checks. */
export type TxnCatalogVerb = "set" | "cas" | "get" | "delete" | "delete-cas";
