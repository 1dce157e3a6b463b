// The Cluster view, and its first part: servers, members, datacenters and replication.
import { agent, get, isObject } from "../data/agent.ts";
import { useDatacenters, useHealth } from "../data/cluster.ts";
import { datacenter, href } from "../data/place.ts";
import { type PageReading, useRead } from "../data/reads.ts";
import { byName, count, duration } from "../model/words.ts";
import { Backups } from "./backups.tsx";
import { Doctor } from "./doctor.tsx";
import { Invitations } from "./invitations.tsx";
import { Icon } from "./marks.tsx";
import { Bar, Copy, Empty } from "./parts.tsx";
import { ClusterHead } from "./report-parts.tsx";
import { summaryOf } from "./server-summary.tsx";
import { Denied, Missing, readRule } from "./sign-in.tsx";
import { Table } from "./table.tsx";
import { Usage } from "./usage.tsx";

interface Member {
  Name: string;
  Addr: string;
  Status: number;
  Tags: Record<string, string>;
}
interface Link {
  ReplicationType: string;
  SourceDatacenter: string;
  Prefix?: string;
  Running: boolean;
  State: string;
  LagMs: number;
  LastErrorMessage: string;
}

const MEMBER_STATES = ["unknown", "alive", "leaving", "left", "failed"];

export function Cluster({ name }: { name: string }) {
  if (name === "backups") return <Backups />;
  if (name === "usage") return <Usage />;
  if (name === "invitations") return <Invitations />;
  return name === "doctor" ? <Doctor /> : <Servers />;
}

function Servers() {
  const health = useHealth();
  const { ACLs, Sleeps, Datacenter } = agent.value!;
  const servers = (health.value?.Servers ?? []).toSorted((a, b) => byName(a.Name, b.Name));
  // The health does not tell a read replica from a server that waits for its vote.
  const members = useRead("members", () => get<Member[]>("agent/members"));
  const isReadReplica = (id: string): boolean =>
    (members.value ?? []).some(({ Tags }) => Tags.id === id && Tags.read_replica === "1");
  const newest = Math.max(...servers.map(({ LastIndex }) => LastIndex));
  return (
    <div class="pane">
      <ClusterHead tab="" text={summaryOf(health)} />
      {!ACLs && !Sleeps && (
        <p class="note">ACLs are off. Anyone who can reach this port has full access to the datacenter.</p>
      )}
      {!Sleeps && (
        <>
          <Bar title="Servers" />
          {!health.isLoaded || health.error ? (
            <Missing of={health} what="the servers' health" rule='operator = "read"' />
          ) : (
            <Table
              label="Servers"
              rows={servers}
              keyOf={({ ID }) => ID}
              empty={<Empty>The leader has not checked the servers yet.</Empty>}
              columns={[
                {
                  title: "Server",
                  cell: ({ Name, Healthy }) => (
                    <>
                      <Icon name={Healthy ? "passing" : "critical"} />
                      <a class="name" href={href("nodes", Name)}>
                        {Name}
                      </a>
                    </>
                  ),
                },
                {
                  title: "Role",
                  cell: ({ ID, Leader, Voter }) =>
                    Leader ? <b>leader</b> : Voter ? "voter" : isReadReplica(ID) ? "read replica" : "non-voter",
                },
                {
                  title: "Raft log",
                  class: "dim",
                  cell: ({ LastIndex, SerfStatus }) =>
                    SerfStatus !== "alive"
                      ? SerfStatus
                      : LastIndex === newest
                        ? "up to date"
                        : `${count(newest - LastIndex, "entry", "entries")} behind`,
                },
                { title: "Address", class: "wide", cell: ({ Address }) => <Copy text={Address} /> },
                {
                  title: "Last contact",
                  class: "wide dim",
                  cell: (server) => !server.Leader && server.LastContact.replace(/\.\d+/, ""),
                },
              ]}
            />
          )}
        </>
      )}
      <Datacenters />
      {/* An agent knows only the members of its own datacenter. */}
      {Datacenter === datacenter.value && <Members members={members} />}
    </div>
  );
}

function Members({ members }: { members: PageReading<Member[]> }) {
  const rows = (members.value ?? [])
    .filter(({ Name }) => !isObject(Name))
    .toSorted((a, b) => b.Status - a.Status || byName(a.Name, b.Name));
  const rule = readRule("node_prefix");
  const { Sleeps } = agent.value!;
  if (Sleeps && rows.length === 0 && members.error === undefined) return null;
  return (
    <>
      <Bar title={Sleeps ? "Attached agents" : "Members"}>
        <span class="dim">{rows.length || ""}</span>
      </Bar>
      {!members.isLoaded ? (
        <Missing of={members} what="members" rule={rule} />
      ) : (
        <Table
          label="Members"
          rows={rows}
          keyOf={({ Name }) => Name}
          empty={<Denied what="members" rule={rule} />}
          columns={[
            {
              title: "Member",
              cell: (row) => (
                <>
                  <Icon name={row.Status === 1 ? "passing" : row.Status === 4 ? "critical" : "warning"} />
                  <a class="name" href={href("nodes", row.Name)}>
                    {row.Name}
                  </a>
                </>
              ),
            },
            {
              title: "Role",
              cell: ({ Tags }) =>
                Tags.role !== "consul" ? "client agent" : Tags.read_replica === "1" ? "read replica" : "server",
            },
            { title: "State", class: "dim", cell: (row) => MEMBER_STATES[row.Status] },
            { title: "Address", class: "wide", cell: ({ Addr }) => <Copy text={Addr} /> },
            {
              title: "Version",
              class: "wide dim",
              cell: ({ Tags }) => /:proconsul-(.*)/.exec(Tags.build ?? "")?.[1] ?? Tags.build?.split(":")[0],
            },
          ]}
        />
      )}
    </>
  );
}

function Datacenters() {
  const names = useDatacenters();
  const { PrimaryDatacenter, Links = [] } =
    useRead("replication", () => get<{ PrimaryDatacenter?: string; Links?: Link[] }>("operator/replication")).value ??
    {};
  return (
    <>
      <Bar title="Datacenters" />
      <Table
        label="Datacenters"
        rows={names}
        keyOf={(name) => name}
        empty={null}
        columns={[
          {
            title: "Datacenter",
            cell: (name) => (
              <a class="name" href={href("now", "", {}, name)}>
                {name}
              </a>
            ),
          },
          {
            title: "Role",
            class: "dim",
            cell: (name) => PrimaryDatacenter && (name === PrimaryDatacenter ? "primary" : "secondary"),
          },
        ]}
      />
      {Links.length > 0 && (
        <>
          <Bar title="Replication" />
          <Table
            label="Replication"
            rows={Links}
            keyOf={(link) => `${link.ReplicationType}/${link.SourceDatacenter}/${link.Prefix}`}
            columns={[
              {
                title: "Data",
                cell: (link) => (
                  <>
                    <Icon name={link.Running ? "passing" : "critical"} />
                    {link.ReplicationType} {link.Prefix}
                  </>
                ),
              },
              { title: "From", cell: (link) => link.SourceDatacenter },
              { title: "State", class: "dim", cell: (link) => link.State },
              { title: "Behind by", class: "wide dim", cell: (link) => duration(link.LagMs) },
              {
                title: "Error",
                class: "wide dim",
                cell: (link) => !link.Running && <span title={link.LastErrorMessage}>{link.LastErrorMessage}</span>,
              },
            ]}
          />
        </>
      )}
    </>
  );
}
