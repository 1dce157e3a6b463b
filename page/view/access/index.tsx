// The view Access: ACL tokens, policies, roles, auth methods and binding rules.
import { useRef } from "preact/hooks";
import { readRecord } from "../../data/access.ts";
import { agent } from "../../data/agent.ts";
import { hasDraft, place } from "../../data/place.ts";
import { useRead } from "../../data/reads.ts";
import { may } from "../../data/rights.ts";
import type { AclRecord } from "../../model/acl-records.ts";
import { type AclRecordKind, NOUNS } from "../../model/acl-words.ts";
import { Empty, Head } from "../parts.tsx";
import { Missing, SignIn } from "../sign-in.tsx";
import { Detail, NotFound } from "./detail.tsx";
import { Form } from "./form.tsx";
import { List, READ_RULE } from "./list.tsx";

export function Access({ name }: { name: string }) {
  const [given = "", id = ""] = name.split("/");
  const kind = Object.hasOwn(NOUNS, given) ? (given as AclRecordKind) : "tokens";
  if (!agent.value?.ACLs)
    return (
      <div class="pane">
        <Head title="Access" />
        <Empty command="acl { enabled = true }">ACLs are off. This setting turns them on:</Empty>
      </div>
    );
  const mayWrite = may("write", "acl");
  if (place.value.query.has("edit") && (mayWrite || hasDraft.value))
    return (
      <div class="pane">
        {!mayWrite && (
          <div class="note bad" role="alert">
            <p>
              Your token is no longer accepted, or may no longer write ACLs. Sign in again: your draft will be here.
            </p>
            <SignIn />
          </div>
        )}
        {id ? <Edit kind={kind} id={id} /> : <Form kind={kind} stored={null} />}
      </div>
    );
  return id ? <Detail kind={kind} id={id} /> : <List kind={kind} />;
}

/** The form stays once it is open, so that no later read can take a draft away. */
function Edit({ kind, id }: { kind: AclRecordKind; id: string }) {
  const first = useRef<Promise<AclRecord | null> | null>(null);
  const read = (): Promise<AclRecord | null> =>
    (first.current ??= readRecord(kind, id, true).catch((error) => {
      first.current = null;
      throw error;
    }));
  const state = useRead(id, read);
  if (state.value) return <Form kind={kind} stored={state.value} />;
  return (
    <>
      <Head title="Access" />
      {state.isLoaded ? <NotFound kind={kind} /> : <Missing of={state} what={`this ${NOUNS[kind]}`} rule={READ_RULE} />}
    </>
  );
}
