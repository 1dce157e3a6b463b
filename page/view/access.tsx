// ACL tokens, policies and roles, and what a token may do. Secrets are never shown.
import { agent, get, post } from "../data/agent.ts";
import { href, parameter, setParameter } from "../data/place.ts";
import { type Reading, useRead } from "../data/reads.ts";
import { type AclRecord, idOf, titleOf } from "../model/acl-records.ts";
import { textFilter } from "../model/search.ts";
import { byName, count, exactTime } from "../model/words.ts";
import { Viewer } from "./editor.tsx";
import { Bar, Copy, Empty, Facts, Filter, Head, Split } from "./parts.tsx";
import { Missing } from "./sign-in.tsx";
import { Table } from "./table.tsx";

const KINDS = { tokens: "token", policies: "policy", roles: "role" };
type Kind = keyof typeof KINDS;
const RULE = 'acl = "read"';
const NAMED_RESOURCES = ["key", "service", "node", "session", "agent", "event", "query", "intention"];
const RESOURCES = [...NAMED_RESOURCES, "acl", "operator", "keyring", "mesh"];

function grantsOf(record: AclRecord): { kind: string; name: string; path?: string }[] {
  return [
    ...(record.Policies ?? []).map(({ ID, Name }) => ({ kind: "Policy", name: Name, path: `policies/${ID}` })),
    ...(record.Roles ?? []).map(({ ID, Name }) => ({ kind: "Role", name: Name, path: `roles/${ID}` })),
    ...(record.ServiceIdentities ?? []).map(({ ServiceName }) => ({ kind: "Service", name: ServiceName })),
    ...(record.NodeIdentities ?? []).map(({ NodeName }) => ({ kind: "Node", name: NodeName })),
    ...(record.TemplatedPolicies ?? []).map((each) => ({
      kind: "Template",
      name: `${each.TemplateName} ${each.TemplateVariables?.Name ?? ""}`,
    })),
  ];
}

export function Access({ name }: { name: string }) {
  const [given = "", id] = name.split("/");
  const kind = Object.hasOwn(KINDS, given) ? (given as Kind) : "tokens";
  if (!agent.value?.ACLs)
    return (
      <div class="pane">
        <Head title="Access" />
        <Empty command="acl { enabled = true }">ACLs are off. This setting turns them on:</Empty>
      </div>
    );
  return id ? <Detail kind={kind} id={id} /> : <List kind={kind} />;
}

function List({ kind }: { kind: Kind }) {
  const list = useRead(kind, () => get<AclRecord[] | null>(`acl/${kind}`));
  const matches = textFilter(parameter("q"));
  const about = (record: AclRecord): string =>
    kind === "policies"
      ? (record.Description ?? "")
      : grantsOf(record)
          .map(({ name }) => name)
          .join(", ");
  const all = list.value ?? [];
  const rows = all
    .filter((each) => matches(`${titleOf(each)} ${idOf(each)} ${about(each)}`))
    .sort((a, b) => byName(titleOf(a), titleOf(b)));
  return (
    <Split side={<Explain />}>
      <Head title="Access" text={list.isLoaded && count(all.length, KINDS[kind], kind)} />
      <Bar>
        {["Tokens", "Policies", "Roles"].map((title) => (
          <a class="chip" href={href("acls", title.toLowerCase())} aria-current={title.toLowerCase() === kind}>
            {title}
          </a>
        ))}
        <Filter what={kind} />
      </Bar>
      {!list.isLoaded ? (
        <Missing of={list} what={kind} rule={RULE} />
      ) : (
        <Table
          label={kind}
          rows={rows}
          keyOf={idOf}
          empty={
            all.length > 0 ? undefined : (
              <Empty command={`proconsul acl ${KINDS[kind]} create -help`}>There are no {kind}.</Empty>
            )
          }
          columns={[
            {
              title: "Name",
              cell: (row) => (
                <a class="name" href={href("acls", `${kind}/${idOf(row)}`)}>
                  {titleOf(row)}
                </a>
              ),
            },
            { title: kind === "policies" ? "Description" : "Grants", class: "dim", cell: about },
            { title: kind === "tokens" ? "Accessor" : "ID", class: "wide", cell: (row) => <Copy text={idOf(row)} /> },
          ]}
        />
      )}
    </Split>
  );
}

const useRecord = (kind: Kind, id: string): Reading<AclRecord> =>
  useRead(id, () => get<AclRecord>(`acl/${KINDS[kind]}/${encodeURIComponent(id)}`));

function Detail({ kind, id }: { kind: Kind; id: string }) {
  const state = useRecord(kind, id);
  const record = state.value;
  if (!record)
    return (
      <div class="pane">
        <Head title="Access" />
        <Missing of={state} what={`this ${KINDS[kind]}`} rule={RULE} />
      </div>
    );
  const { Name, Description, Local, Datacenters, ExpirationTime } = record;
  const facts = [
    Name && Description,
    Local && "local to this datacenter",
    Datacenters?.length && `only in ${Datacenters.join(", ")}`,
    ExpirationTime && `expires ${exactTime(Date.parse(ExpirationTime))}`,
    id,
  ];
  return (
    <Split side={kind === "tokens" && !agent.value?.isConsul && <Explain accessor={id} />}>
      <Head
        title={
          <>
            <a class="up" href={href("acls", kind)}>
              {kind}/
            </a>
            {titleOf(record)}
          </>
        }
        text={facts.filter(Boolean).join(" · ")}
      />
      <Facts
        title="Grants"
        facts={grantsOf(record).map((grant) => [
          grant.kind,
          grant.path ? (
            <a class="link" href={href("acls", grant.path)}>
              {grant.name}
            </a>
          ) : (
            grant.name
          ),
        ])}
      />
      {kind !== "policies" && grantsOf(record).length === 0 && (
        <Empty>It has no policies, so only the default policy applies.</Empty>
      )}
      <Rules of={record} />
    </Split>
  );
}

/** The rules of a policy, or of all policies that a token or role has. */
const Rules = ({ of, via = "" }: { of: AclRecord; via?: string }) => (
  <>
    {of.Rules !== undefined && of.Name && (
      <>
        <Bar title={`Rules of ${of.Name}${via}`} />
        <Viewer label={`Rules of ${of.Name}${via}`} text={of.Rules.trim()} />
      </>
    )}
    {of.Policies?.map(({ ID }) => (
      <LinkedRules kind="policies" id={ID} via={via} />
    ))}
    {of.Roles?.map(({ ID, Name }) => (
      <LinkedRules kind="roles" id={ID} via={`, through ${Name}`} />
    ))}
  </>
);

function LinkedRules({ kind, id, via }: { kind: Kind; id: string; via: string }) {
  const { value } = useRecord(kind, id);
  return value ? <Rules of={value} via={via} /> : null;
}

interface Verdict {
  Access: string;
  Allow: boolean;
  Rule?: string;
  Source?: string;
}

/** Asks about the reader's own token, unless `accessor` names another. */
function Explain({ accessor }: { accessor?: string }) {
  const Resource = parameter("resource") || "key";
  const Segment = parameter("of");
  const path = agent.value?.isConsul ? "internal/acl/authorize" : "acl/explain";
  const questions = ["read", "write"].map((access) => ({ Resource, Segment, Access: access }));
  const verdicts = useRead(`${Resource}/${Segment}`, () => post<Verdict[]>(path, questions, { accessor }));
  return (
    <section aria-label="Permissions">
      <Bar title={`What may ${accessor ? "this" : "your"} token do?`} />
      <div class="fields">
        <select
          aria-label="Resource"
          value={Resource}
          onChange={(event) => setParameter("resource", event.currentTarget.value)}
        >
          {RESOURCES.map((name) => (
            <option>{name}</option>
          ))}
        </select>
        {NAMED_RESOURCES.includes(Resource) && (
          <input
            aria-label="Name"
            placeholder={`Name of the ${Resource}`}
            autocapitalize="off"
            value={Segment}
            onInput={(event) => setParameter("of", event.currentTarget.value)}
          />
        )}
      </div>
      {verdicts.value?.map((verdict) => (
        <div class="verdict">
          <b class={verdict.Allow ? "good" : "critical"}>
            {verdict.Allow ? "May" : "May not"} {verdict.Access}
          </b>{" "}
          <span class="dim">{verdict.Source}</span>
          {verdict.Rule && <pre class="output">{verdict.Rule}</pre>}
        </div>
      )) ?? <Missing of={verdicts} what="permissions" />}
    </section>
  );
}
