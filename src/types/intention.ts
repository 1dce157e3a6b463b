// An intention as the API shows it: https://developer.hashicorp.com/consul/api-docs/connect/intentions
// It is one source of a `service-intentions` entry, whose name is the destination.

/** Whether a source service may connect to a destination service. */
export interface Intention {
  /** Only intentions that were created with `POST` have an ID, meta and times. */
  ID?: string;
  Description: string;
  SourceNS: string;
  SourceName: string;
  SourcePeer?: string;
  DestinationNS: string;
  DestinationName: string;
  SourceType: string;
  /** "allow" or "deny". Empty if `Permissions` decide for each HTTP request. */
  Action: string;
  Permissions?: unknown[];
  Meta?: Record<string, string>;
  Precedence: number;
  CreatedAt?: string;
  UpdatedAt?: string;
  CreateIndex: number;
  ModifyIndex: number;
}
