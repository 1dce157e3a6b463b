// The replies of GET /v1/alerts and PUT /v1/alerts/test/:receiver, which Consul does not have.
// See docs/operating/alerts.md.

/** In rising order. `outage` means that a service has no instance left that gets traffic. */
export type AlertSeverity = "warning" | "critical" | "outage";

/** What an alert is about. */
export type AlertKind = "node" | "service" | "datacenter";

/** What a receiver gets: signed JSON, a chat message, or Alertmanager's alerts. */
export type AlertFormat = "webhook" | "slack" | "alertmanager";

/** How far an alert's latest message has got for one receiver. */
export interface AlertDelivery {
  Receiver: string;
  /** `pending` is still being tried. `failed` was refused, dropped, or tried for a day. */
  State: "pending" | "delivered" | "failed";
  /** For a pending message, the failed attempts at the first one in its queue. */
  Attempts: number;
  /** Why the last attempt failed, or "". It never contains the receiver's URL. */
  LastError: string;
}

/** An open alert. */
export interface OpenAlert {
  /** The same in all messages about it, from its opening to its closing. */
  ID: string;
  Kind: AlertKind;
  /** The node or the service. For the datacenter: `failure-tolerance`, `backup`, `certificate` and so on. */
  Name: string;
  /** The highest severity that a receiver currently knows of. */
  Severity: AlertSeverity;
  /** One or more sentences. They name other nodes and services only if the token may read all of them. */
  Summary: string;
  /** When the problem began, in RFC 3339. */
  Since: string;
  /** One for each receiver that wants it. */
  Deliveries: AlertDelivery[];
}

/** A receiver in the leader's configuration. Its URL is a secret, and is never shown. */
export interface AlertReceiver {
  Name: string;
  Format: AlertFormat;
  /** The lowest severity that it wants. */
  Severity: AlertSeverity;
  /** The result of this leader's last attempt. `unused` if it has made none. `failed` is not tried again. */
  State: "unused" | "ok" | "retrying" | "failed";
  /** The number of messages that wait for it. */
  Pending: number;
  /** Why the last attempt failed, or "". */
  LastError: string;
  /** In RFC 3339. Null if this leader has made no attempt. */
  LastAttempt: string | null;
}

/** The reply of GET /v1/alerts. It comes from the leader, and is not a blocking query. */
export interface AlertStatus {
  /** `off`: the leader has no receivers. `blocked`: it has some, but cannot open or close alerts now. */
  State: "on" | "off" | "blocked";
  /** Why alerts are off or blocked, and what to do about it. Otherwise "". */
  Reason: string;
  /**
   * Those that the token may see, most severe first and then newest first, up to 1,000. A node's needs `node` read, a
   * service's needs `service` read, and the datacenter's need `operator` read.
   */
  Alerts: OpenAlert[];
  /** How many more the token may see. */
  More: number;
  /** There may be alerts that the token cannot see. */
  Partial?: true;
  /** Null if the token lacks `operator = "read"`. */
  Receivers: AlertReceiver[] | null;
}

/** The reply of PUT /v1/alerts/retire/:service, which needs `service` write. */
export interface AlertRetirement {
  Service: string;
  /** How many instances it still has. */
  Instances: number;
  /** False if it has no instance and nobody misses it, as with a mistyped name. */
  Known: boolean;
}

/** The reply of PUT /v1/alerts/test/:receiver, which needs `operator = "write"`. An unknown receiver is a 404. */
export interface AlertTest {
  Receiver: string;
  /** The receiver answered with a status from 200 to 299. */
  Delivered: boolean;
  /** The receiver's HTTP status, or 0 if it did not answer. */
  Status: number;
  DurationMs: number;
  /** Why it was not delivered, or "". */
  Error: string;
}
