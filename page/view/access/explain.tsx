// Asks what a token is allowed to do, and which rule decides that.
import { agent, post } from "../../data/agent.ts";
import { parameter, setParameter } from "../../data/place.ts";
import { useRead } from "../../data/reads.ts";
import { Bar } from "../parts.tsx";
import { Missing } from "../sign-in.tsx";

const NAMED_RESOURCES = ["key", "service", "node", "session", "agent", "event", "query", "intention"];
const RESOURCES = [...NAMED_RESOURCES, "acl", "operator", "keyring", "mesh"];
/** The rules for these name something else. */
const NAMED_BY: Record<string, string> = { session: "node", intention: "service" };

interface Verdict {
  Access: string;
  Allow: boolean;
  Rule?: string;
  Source?: string;
}

/** Asks about the reader's own token, unless `accessor` names another. */
export function Explain({ accessor }: { accessor?: string }) {
  const Resource = parameter("resource") || "key";
  const Segment = parameter("of");
  const path = agent.value?.isConsul ? "internal/acl/authorize" : "acl/explain";
  const questions = ["read", "write"].map((access) => ({ Resource, Segment, Access: access }));
  const verdicts = useRead(`${Resource}/${Segment}`, () => post<Verdict[]>(path, questions, { accessor }));
  return (
    <section aria-label="Permissions">
      <Bar title={`What can ${accessor ? "this" : "your"} token do?`} />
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
            placeholder={`Name of the ${NAMED_BY[Resource] ?? Resource}`}
            autocapitalize="off"
            value={Segment}
            onInput={(event) => setParameter("of", event.currentTarget.value)}
          />
        )}
      </div>
      {verdicts.value?.map(({ Allow, Access, Rule, Source }) => (
        <div class="verdict">
          <b class={Allow ? "good" : "critical"}>
            {Access === "read" ? "Reading" : "Writing"} is {Allow ? "allowed" : "denied"}
          </b>{" "}
          <span class="dim">{Source && (Rule ? `by the ${Source}` : `because ${Source}`)}</span>
          {Rule && <pre class="output">{Rule}</pre>}
        </div>
      )) ?? <Missing of={verdicts} what="permissions" />}
    </section>
  );
}
