// The type of a stack's config module. These are only types, so that module needs no installed package to run.
import type {
  AuthMethodDefinition,
  BindingRuleDefinition,
  ConfigEntryDefinition,
  NamedQueryDefinition,
  PolicyDefinition,
  RoleDefinition,
} from "../../client/definitions.ts";
import type { CatalogRegistration } from "../../client/types.ts";

/** A string from an environment variable. It is masked in all output. */
interface FromVariable {
  from_env: string;
}

/** `T`, in which any free string may come from the environment. A kind or another fixed word may not. */
type WithVariables<T> = T extends string
  ? string extends T
    ? T | FromVariable
    : T
  : T extends object
    ? { [Field in keyof T]: WithVariables<T[Field]> }
    : T;

/** A key with more than a text. Without a value, it marks the file of that name in `keys`. */
interface KeyDefinition {
  value?: string | FromVariable;
  base64?: string;
  from_env?: string;
  flags?: number | bigint;
  /** It is created once, and then left alone. */
  seed?: boolean;
}

/** A service that is a URL, with an HTTP check. */
interface UrlDefinition {
  Name: string;
  URL: string;
  /** The default is made of the name and the URL. */
  ID?: string;
  /** What the check requests below the URL, such as "/health". */
  CheckPath?: string;
  /** The default is "10s". */
  Interval?: string;
  Timeout?: string;
  Tags?: string[];
  Meta?: Record<string, string>;
}

/** A node without an agent, and perhaps a service on it. One of those that name a node gives its address. */
type CatalogDefinition = Pick<CatalogRegistration, "Node"> &
  Partial<Omit<CatalogRegistration, "Node" | "ID" | "Datacenter" | "SkipNodeUpdate">>;

/** The default export of a stack's config module, or the result of that export for an environment's name. */
export interface StackConfig {
  /** The stack's name. The default is that of the folder. */
  name?: string;
  /** The names that `-env` may have, besides those of the folders in `env`. */
  environments?: readonly string[];
  keys?: Readonly<Record<string, string | KeyDefinition | undefined>>;
  config?: readonly WithVariables<ConfigEntryDefinition>[];
  services?: readonly WithVariables<UrlDefinition | CatalogDefinition>[];
  policies?: readonly WithVariables<PolicyDefinition>[];
  roles?: readonly WithVariables<RoleDefinition>[];
  authMethods?: readonly WithVariables<AuthMethodDefinition>[];
  bindingRules?: readonly BindingRuleDefinition[];
  queries?: readonly WithVariables<NamedQueryDefinition>[];
}
