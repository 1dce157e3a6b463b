// The list of one kind of ACL record.
import { readList } from "../../data/access.ts";
import { go, href, parameter } from "../../data/place.ts";
import { useRead } from "../../data/reads.ts";
import { canWrite, may, whyReadOnly } from "../../data/rights.ts";
import { type AclRecord, idOf, titleOf } from "../../model/acl-records.ts";
import { bindingOf, grantsOf, type AclRecordKind, NOUNS, pluralOf } from "../../model/acl-words.ts";
import { textFilter } from "../../model/search.ts";
import { byName, count } from "../../model/words.ts";
import { Bar, Button, Copy, Empty, Filter, Head, Split } from "../parts.tsx";
import { Missing } from "../sign-in.tsx";
import { Table } from "../table.tsx";
import { Explain } from "./explain.tsx";
import { useSettled } from "./preview.tsx";

export const READ_RULE = 'acl = "read"';

const grantNames = (record: AclRecord): string =>
  grantsOf(record)
    .map(({ name }) => name)
    .join(", ");

/** The title and the text of the second column. */
const ABOUT: Record<AclRecordKind, [string, (record: AclRecord) => string]> = {
  tokens: ["Gets its rules from", grantNames],
  policies: ["Description", ({ Description = "" }) => Description],
  roles: ["Gets its rules from", grantNames],
  "auth-methods": ["Description", ({ Description, DisplayName }) => Description || DisplayName || ""],
  "binding-rules": ["Gives", bindingOf],
};

/** Says why there are no buttons, if the token is the reason. */
export const readOnlyHint = (): string | false =>
  whyReadOnly.value === "" && may("write", "acl") === false && 'To make changes, your token needs acl = "write"';

export function List({ kind }: { kind: AclRecordKind }) {
  const words = useSettled(kind === "tokens" ? parameter("q").slice(0, 512) : "");
  const list = useRead(kind, () => readList(kind, words), words);
  const { rows: all = [], total = 0, matching } = list.value ?? {};
  const what = pluralOf(kind);
  const [aboutTitle, about] = ABOUT[kind];
  const matches = textFilter(matching === undefined ? parameter("q") : "");
  const rows = all
    .filter((each) => matches(`${titleOf(each)} ${idOf(each)} ${about(each)} ${each.AuthMethod ?? ""}`))
    .sort((a, b) => byName(titleOf(a), titleOf(b)));
  return (
    <Split side={<Explain />}>
      <Head
        title="Access"
        text={list.isLoaded && [count(total, NOUNS[kind], what), readOnlyHint()].filter(Boolean).join(" · ")}
      >
        {canWrite("acl") && <Button run={() => go(href("acls", kind, { edit: "" }))}>New {NOUNS[kind]}…</Button>}
      </Head>
      {matching !== undefined && matching > all.length && (
        <p class="note">
          These are the first {all.length} of {count(matching, "token")}. Use the filter to find the others.
        </p>
      )}
      <Bar>
        {(Object.keys(NOUNS) as AclRecordKind[]).map((each) => (
          <a class="chip" href={href("acls", each)} aria-current={each === kind}>
            {pluralOf(each).replace(/./, (first) => first.toUpperCase())}
          </a>
        ))}
        <Filter what={what} />
      </Bar>
      {!list.isLoaded ? (
        <Missing of={list} what={what} rule={READ_RULE} />
      ) : (
        <Table
          label={what}
          rows={rows}
          keyOf={idOf}
          empty={total > 0 ? undefined : <Empty>There are no {what}.</Empty>}
          columns={[
            {
              title: "Name",
              cell: (row) => (
                <a class="name" href={href("acls", `${kind}/${idOf(row)}`)}>
                  {titleOf(row)}
                </a>
              ),
            },
            { title: aboutTitle, class: "dim cut", cell: about },
            kind === "auth-methods"
              ? { title: "Type", class: "s dim", cell: (row) => row.Type }
              : kind === "binding-rules"
                ? { title: "Auth method", class: "m dim wide", cell: (row) => row.AuthMethod }
                : {
                    title: kind === "tokens" ? "Accessor ID" : "ID",
                    class: "wide",
                    cell: (row) => <Copy text={idOf(row)} />,
                  },
          ]}
        />
      )}
    </Split>
  );
}
