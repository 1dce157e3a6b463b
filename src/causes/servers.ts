// Says which server is the leader, and how many can fail.

interface Server {
  ID: string;
  Name: string;
  Address: string;
  LastContact: string;
  Leader: boolean;
  Voter: boolean;
  Healthy: boolean;
  LastIndex: number;
  SerfStatus: string;
}

/** The reply of /v1/operator/autopilot/health. */
export interface Health {
  FailureTolerance: number;
  Servers: Server[] | null;
}

/** Empty if no server is the leader. */
export function serverSummary({ Servers, FailureTolerance: spare }: Health): string {
  const leader = Servers?.find(({ Leader }) => Leader)?.Name;
  if (!Servers || leader === undefined) return "";
  if (Servers.length === 1) return `${leader} is the only server. If it fails, the datacenter stops.`;
  const risk =
    spare > 0
      ? `${spare === 1 ? "One" : spare} of them can fail without an outage.`
      : "One more failure can stop the datacenter.";
  return `${leader} is the leader of ${Servers.length} servers. ${risk}`;
}
