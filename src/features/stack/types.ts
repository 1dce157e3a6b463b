// What a stack is made of: records, and a plan of changes to them.
import type { Transport } from "../../client/transport.ts";

/**
 * The kinds of records, with their names and bodies. A body is JSON, with the API's spelling of its fields.
 *
 * | kind | name | body |
 * | --- | --- | --- |
 * | key | the key | `Value` in base64, `Flags` unless it is 0, and `ExpiresAt` if a server has one |
 * | config | `KIND/NAME` | the entry |
 * | node | the node | `Address`, `TaggedAddresses`, `NodeMeta`, and its own `Checks` |
 * | service | `NODE/ID` | `Node`, `Service` with its `ID`, and `Checks`, each with its `CheckID` |
 * | url | the instance's ID | `Name`, `URL`, `CheckPath`, `Interval`, `Timeout`, `Tags`, `Meta` |
 * | policy | its name | `Rules`, `Description`, `Datacenters` |
 * | role | its name | `Description`, `Policies` as `{ Name }`, the identities, `TemplatedPolicies` |
 * | auth-method, query | its name | the route's body, without `Name` |
 * | binding-rule | `bindingRuleName(body)` | the route's body, without `ID` |
 */
export const KINDS = [
  "policy",
  "role",
  "auth-method",
  "binding-rule",
  "key",
  "node",
  "service",
  "url",
  "config",
  "query",
] as const;

/** One of `KINDS`. */
export type RecordKindName = (typeof KINDS)[number];
/** A record's content. Integers above 2^53 are bigints. */
export type RecordBody = Readonly<Record<string, unknown>>;

/** What tells records apart. */
export interface Named {
  readonly kind: RecordKindName;
  readonly name: string;
}

/** A line of a file, from 1. It is 0 if the whole file is meant. */
export interface FilePlace {
  readonly path: string;
  readonly line: number;
}

/** A string in a body that comes from an environment variable. */
export interface SecretVariable {
  readonly path: readonly (string | number)[];
  readonly variable: string;
}

/** A record with its content. */
export interface StackRecord extends Named {
  /** It has the values of its secrets. */
  readonly body: RecordBody;
  /** A key that is created once, and then left alone. */
  readonly isSeed?: boolean;
  readonly secrets?: readonly SecretVariable[];
  /** A link leads out of the folder to its file, so all of its body is secret. */
  readonly isOutside?: boolean;
}

/** A record of a folder. */
export interface WantedRecord extends StackRecord {
  readonly place: FilePlace;
}

/** What is wrong with a file, and what is expected. */
export interface FileProblem extends FilePlace {
  readonly message: string;
}

/** What tells a folder from others of its name. */
export interface FolderMarks {
  readonly id?: string;
  /** For each git remote, `HOST/REPOSITORY//FOLDER`. */
  readonly locations: readonly string[];
  /** The ID that `apply` gives the folder, if neither that nor the ledger has a mark. */
  readonly spareId?: string;
}

/** A line of release.txt. A name that ends in "*" is a prefix. */
export interface Release extends Named {
  readonly place: FilePlace;
}

/** A folder, as one environment sees it. */
export interface Stack {
  readonly name: string;
  /** "" for none. */
  readonly env: string;
  readonly records: readonly WantedRecord[];
  readonly marks?: FolderMarks;
  readonly releases?: readonly Release[];
  readonly warnings?: readonly FileProblem[];
  /** Its variables were not read, and count as empty. It can be planned, but not applied. */
  readonly isWithoutSecrets?: boolean;
}

/** The flags that let `apply` go on where a plan would stop it. */
export interface Waivers {
  readonly overwrite: boolean;
  readonly deleteAll: boolean;
  readonly takeOver?: boolean;
  readonly switchEnv?: boolean;
}

/** What a plan does to one record. Both bodies are as a server reads them back. */
export interface PlannedChange extends Named {
  /** `keep` writes nothing. The record is adopted as it is, or it leaves the stack but stays. */
  readonly action: "add" | "change" | "delete" | "keep";
  readonly before: RecordBody | null;
  readonly after: RecordBody | null;
  /** One of its values comes or came from the environment, or looks like a secret. Neither body may be shown. */
  readonly isSecret: boolean;
  /** Only `before` may not be shown. */
  readonly isBeforeHidden?: boolean;
  /** It exists, and has had no owner. */
  readonly isAdopted: boolean;
  /** Somebody has changed or deleted it since the last `apply`. */
  readonly isChangedByHand: boolean;
  /** What a reviewer should know, such as what would break. They contain users' text. */
  readonly notes: string[];
}

/** What `apply` would do. */
export interface StackPlan {
  readonly stack: string;
  readonly env: string;
  readonly datacenter: string;
  /** In the order of `KINDS`, and then by name. */
  readonly changes: readonly PlannedChange[];
  /** The notes that belong to no single change. */
  readonly notes: string[];
  /** Why `apply` would stop, each with what to do. */
  readonly stops: string[];
}

/** An agent in memory that calls nobody. */
export interface MemoryAgent {
  /** It sends a management token. */
  readonly transport: Transport;
  close(): Promise<void>;
}

/** The prefix of the keys in which stacks list what they own. No folder may have a key below it. */
export const RESERVED_PREFIX = "proconsul/stacks/";

/** A record's identity, as one string. */
export const idOf = ({ kind, name }: Named): string => `${kind} ${name}`;

/** A binding rule has no name, so what it binds serves as one. */
export function bindingRuleName({ AuthMethod, BindType, BindName, BindVars, Selector }: RecordBody): string {
  const variable = (BindVars as { name?: string } | null | undefined)?.name;
  return `${AuthMethod}: ${BindType} ${BindName}${variable ? `(${variable})` : ""}${Selector ? ` if ${Selector}` : ""}`;
}
