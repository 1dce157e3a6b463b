// Adds and removes the policies, roles, identities and templated policies of a token or a role.
import { useLayoutEffect, useRef, useState } from "preact/hooks";
import { readList } from "../../data/access.ts";
import { get, messageOf } from "../../data/agent.ts";
import { datacenter } from "../../data/place.ts";
import { useRead } from "../../data/reads.ts";
import { GRANT_NOUNS, type GrantField, grantsOf } from "../../model/acl-words.ts";
import { textFilter } from "../../model/search.ts";
import { Button } from "../parts.tsx";
import type { FieldProps } from "./fields.tsx";

const SUGGESTIONS_MAX = 50;

export function GrantFields({ draft, change, hasRoles }: FieldProps & { hasRoles?: boolean }) {
  /** The name of a list of grants, or of a template. */
  const [choice, choose] = useState("Policies");
  const [name, setName] = useState("");
  const [error, setError] = useState("");
  const input = useRef<HTMLInputElement>(null);
  const select = useRef<HTMLSelectElement>(null);
  const field = (choice in GRANT_NOUNS ? choice : "TemplatedPolicies") as GrantField;
  const kind = field === "Policies" ? "policies" : field === "Roles" ? "roles" : null;
  const known = useRead(choice, async () => (kind ? (await readList(kind)).rows : []));
  const readTemplates = () => get<Record<string, { Schema: string }>>("acl/templated-policies");
  const templates = useRead("templates", readTemplates, null, 600_000).value ?? {};
  const needsName = templates[choice]?.Schema !== "";
  const grants = grantsOf(draft);
  // A name that was typed but not added would be lost without a word.
  useLayoutEffect(() => input.current?.setCustomValidity(name && "Press Add, or clear this field."));

  const entryFor = async (given: string): Promise<object> => {
    if (needsName && given === "") throw new Error("Enter a name first.");
    if (field === "ServiceIdentities") return { ServiceName: given };
    if (field === "NodeIdentities") return { NodeName: given, Datacenter: datacenter.value };
    if (kind === null) return { TemplateName: choice, ...(needsName && { TemplateVariables: { name: given } }) };
    const isNamed = ({ Name }: { Name?: string }): boolean => Name?.toLowerCase() === given.toLowerCase();
    const found = known.value?.find(isNamed) ?? (await readList(kind)).rows.find(isNamed);
    if (!found) throw new Error(`There is no ${GRANT_NOUNS[field].toLowerCase()} named “${given}”.`);
    return { ID: found.ID, Name: found.Name };
  };
  const add = async (): Promise<void> => {
    try {
      const entry = await entryFor(name.trim());
      const added = grantsOf({ [field]: [entry] })[0]!.name;
      if (!grants.some((grant) => grant.field === field && grant.name === added))
        change({ [field]: [...(draft[field] ?? []), entry] });
      setName("");
      setError("");
    } catch (failure) {
      setError(messageOf(failure));
    }
  };
  const matches = textFilter(name);
  return (
    <div class="stacked" role="group" aria-label="Gets its rules from">
      Gets its rules from
      <ul class="grants">
        {grants.map((grant) => (
          <li>
            <span class="dim">{GRANT_NOUNS[grant.field]}</span>
            <span class="name">{grant.name}</span>
            <Button
              run={() => {
                change({ [grant.field]: draft[grant.field]?.toSpliced(grant.at, 1) });
                select.current?.focus();
              }}
            >
              Remove<span class="vh"> {grant.name}</span>
            </Button>
          </li>
        ))}
      </ul>
      <div class="fields">
        <select
          ref={select}
          aria-label="What to add"
          value={choice}
          onChange={(event) => {
            choose(event.currentTarget.value);
            setError("");
          }}
        >
          {Object.entries(GRANT_NOUNS)
            .filter(([each]) => each !== "TemplatedPolicies" && (hasRoles || each !== "Roles"))
            .map(([each, noun]) => (
              <option value={each}>{noun}</option>
            ))}
          <optgroup label="Templated policies">
            {Object.keys(templates).map((template) => (
              <option>{template}</option>
            ))}
          </optgroup>
        </select>
        {needsName && (
          <input
            ref={input}
            aria-label="Name to add"
            placeholder="Name"
            list="grant-names"
            autocapitalize="off"
            autocomplete="off"
            value={name}
            onInput={(event) => setName(event.currentTarget.value)}
            onKeyDown={(event) => {
              if (event.key !== "Enter") return;
              event.preventDefault();
              void add();
            }}
          />
        )}
        <Button run={add}>Add</Button>
        <datalist id="grant-names">
          {known.value
            ?.filter(({ Name = "" }) => matches(Name))
            .slice(0, SUGGESTIONS_MAX)
            .map(({ Name }) => (
              <option value={Name} />
            ))}
        </datalist>
      </div>
      <p class="critical" role="status">
        {error}
      </p>
    </div>
  );
}
