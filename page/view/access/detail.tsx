// One ACL record, with the rules that it has.
import type { ComponentChildren } from "preact";
import { readRecord } from "../../data/access.ts";
import { agent } from "../../data/agent.ts";
import { go, href } from "../../data/place.ts";
import { type PageReading, useRead } from "../../data/reads.ts";
import { canWrite } from "../../data/rights.ts";
import { configText, isBuiltIn } from "../../model/acl-edits.ts";
import { type AclRecord, titleOf } from "../../model/acl-records.ts";
import { bindingOf, GRANT_NOUNS, grantsOf, type AclRecordKind, NOUNS, pluralOf } from "../../model/acl-words.ts";
import { exactTime } from "../../model/words.ts";
import { Viewer } from "../editor.tsx";
import { Bar, Button, Empty, Facts, Head, Split } from "../parts.tsx";
import { Missing } from "../sign-in.tsx";
import { askToDelete } from "./confirm.tsx";
import { Explain } from "./explain.tsx";
import { READ_RULE, readOnlyHint } from "./list.tsx";
import { NewSecret } from "./new-secret.tsx";

const useRecord = (kind: AclRecordKind, id: string): PageReading<AclRecord | null> =>
  useRead(id, () => readRecord(kind, id));

export const NotFound = ({ kind }: { kind: AclRecordKind }) => (
  <Empty>There is no such {NOUNS[kind]}. It may have been deleted.</Empty>
);

/** A heading with a link to the list. */
export const Title = ({ kind, children }: { kind: AclRecordKind; children: ComponentChildren }) => (
  <>
    <a class="up" href={href("acls", kind)}>
      {pluralOf(kind)}/
    </a>
    {children}
  </>
);

/** What cannot be changed about a token. */
export const tokenFacts = ({ Local, ExpirationTime, AuthMethod, AccessorID }: AclRecord): unknown[] => [
  AccessorID && isBuiltIn(AccessorID) && "Applies to every request that has no token",
  Local && "Valid only in this datacenter",
  ExpirationTime && `Expires at ${exactTime(Date.parse(ExpirationTime))}`,
  AccessorID && AuthMethod && `Created by a login with ${AuthMethod}`,
];

const link = (path: string, text: string, query?: Record<string, string>) => (
  <a class="link" href={href("acls", path, query)}>
    {text}
  </a>
);

export function Detail({ kind, id }: { kind: AclRecordKind; id: string }) {
  const state = useRecord(kind, id);
  const record = state.value;
  const facts = record && [
    record.Name && record.Description,
    isBuiltIn(id) && "Built in, so it cannot be deleted",
    record.Datacenters?.length && `Applies only in ${record.Datacenters.join(", ")}`,
    ...tokenFacts(record),
    id !== record.Name && `${kind === "tokens" ? "Accessor ID" : "ID"} ${id}`,
    readOnlyHint(),
  ];
  return (
    <Split side={record && kind === "tokens" && !agent.value?.isConsul && <Explain accessor={id} />}>
      <Head
        title={record ? <Title kind={kind}>{titleOf(record)}</Title> : "Access"}
        text={facts?.filter(Boolean).join(" · ")}
      >
        {record && canWrite("acl") && (
          <>
            <Button kind="primary" shortcut="e" run={() => go(href("acls", `${kind}/${id}`, { edit: "" }))}>
              Edit
            </Button>
            {!isBuiltIn(id) && <Button run={() => askToDelete(kind, record)}>Delete…</Button>}
          </>
        )}
      </Head>
      <NewSecret id={id} />
      {!state.isLoaded ? (
        <Missing of={state} what={`this ${NOUNS[kind]}`} rule={READ_RULE} />
      ) : !record ? (
        <NotFound kind={kind} />
      ) : kind === "auth-methods" ? (
        <Method method={record} />
      ) : kind === "binding-rules" ? (
        <Facts
          title="Rule"
          facts={[
            ["Auth method", link(`auth-methods/${record.AuthMethod}`, record.AuthMethod ?? "")],
            ["Applies to", record.Selector ? <code>{record.Selector}</code> : "every login"],
            ["Gives", bindingOf(record)],
          ]}
        />
      ) : (
        <>
          <Facts
            title="Gets its rules from"
            facts={grantsOf(record).map(({ field, name, path }) => [
              GRANT_NOUNS[field],
              path ? link(path, name) : name,
            ])}
          />
          {kind !== "policies" && grantsOf(record).length === 0 && (
            <Empty>It has no policies, so only the default policy applies.</Empty>
          )}
          <Rules of={record} />
        </>
      )}
    </Split>
  );
}

function Method({ method: { Name = "", Type, MaxTokenTTL, TokenLocality, Config } }: { method: AclRecord }) {
  return (
    <>
      <Facts
        title="Logins"
        facts={[
          ["Type", Type],
          ["Tokens expire", MaxTokenTTL ? `after ${MaxTokenTTL.replace(/(?<=[hm])(?:0m)?0s$/, "")}` : "never"],
          ["Tokens are valid", TokenLocality === "global" ? "in all datacenters" : "only in this datacenter"],
          [
            "See also",
            <>
              {link("binding-rules", "its binding rules", { q: Name })} and {link("tokens", "its tokens", { q: Name })}
            </>,
          ],
        ]}
      />
      <Bar title="Configuration" />
      <Viewer label="Configuration" text={configText(Config)} />
    </>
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
      <LinkedRules kind="roles" id={ID} via={`, through the role ${Name}`} />
    ))}
  </>
);

function LinkedRules({ kind, id, via }: { kind: AclRecordKind; id: string; via: string }) {
  const { value } = useRecord(kind, id);
  return value ? <Rules of={value} via={via} /> : null;
}
