// The fields of each kind of ACL record.
import type { ComponentChildren, FunctionComponent } from "preact";
import { useState } from "preact/hooks";
import type { AclPreview } from "../../../src/types/acl-preview.ts";
import { readList } from "../../data/access.ts";
import { useRead } from "../../data/reads.ts";
import { configFrom, configText, HIDDEN, isBuiltIn } from "../../model/acl-edits.ts";
import { type AclRecord, idOf } from "../../model/acl-records.ts";
import type { AclRecordKind } from "../../model/acl-words.ts";
import { Missing } from "../sign-in.tsx";
import { CodeField } from "./code-field.tsx";
import { GrantFields } from "./grant-fields.tsx";

export interface FieldProps {
  draft: AclRecord;
  /** Null for a new record. */
  base: AclRecord | null;
  preview?: AclPreview;
  change(fields: AclRecord): void;
}

type TextField = { [F in keyof AclRecord]-?: string extends AclRecord[F] ? F : never }[keyof AclRecord];
type Bound = { of: FieldProps; field: TextField; label: string };

/** An emptied field is left out, because the API refuses an empty duration. */
const Text = ({ of, field, label, hint, required }: Bound & { hint?: string; required?: boolean }) => (
  <Input
    label={label}
    hint={hint}
    required={required}
    value={of.draft[field] ?? ""}
    set={(text) => of.change({ [field]: text || undefined })}
  />
);

const Input = (props: { label: string; hint?: string; required?: boolean; value: string; set(text: string): void }) => (
  <label class="stacked">
    {props.label}
    <input
      autocapitalize="off"
      autocomplete="off"
      spellcheck={false}
      required={props.required}
      placeholder={props.hint}
      value={props.value}
      onInput={(event) => props.set(event.currentTarget.value)}
    />
  </label>
);

const Choice = ({ of, field, label, children, also }: Bound & { children: ComponentChildren; also?: AclRecord }) => (
  <label class="stacked">
    {label}
    <select
      required
      value={of.draft[field] ?? ""}
      onChange={(event) => of.change({ [field]: event.currentTarget.value, ...also })}
    >
      {children}
    </select>
  </label>
);

const Tick = ({ isOn, set, children }: { isOn?: boolean; set(isOn: boolean): void; children: string }) => (
  <label>
    <input type="checkbox" checked={isOn} onChange={(event) => set(event.currentTarget.checked)} /> {children}
  </label>
);

const Name = ({ of }: { of: FieldProps }) => <Text of={of} field="Name" label="Name" required />;
const Description = ({ of }: { of: FieldProps }) => <Text of={of} field="Description" label="Description" />;
const DURATION_HINT = "For example 30m, 24h or 7d. Empty means never.";

const Token = (of: FieldProps) => (
  <>
    <Description of={of} />
    <GrantFields {...of} hasRoles />
    {of.base === null && (
      <>
        <Text of={of} field="ExpirationTTL" label="Expires after" hint={DURATION_HINT} />
        <Tick isOn={of.draft.Local} set={(Local) => of.change({ Local })}>
          Valid only in this datacenter
        </Tick>
      </>
    )}
  </>
);

const Role = (of: FieldProps) => (
  <>
    <Name of={of} />
    <Description of={of} />
    <GrantFields {...of} />
  </>
);

function Policy(of: FieldProps) {
  const { draft, preview, change } = of;
  const [datacenters, setDatacenters] = useState(draft.Datacenters?.join(", ") ?? "");
  const { Problem, Ignored = [] } = preview ?? {};
  return (
    <>
      <Name of={of} />
      <Description of={of} />
      {isBuiltIn(draft.ID ?? "") ? (
        <p class="dim">The rules of a built-in policy cannot be changed.</p>
      ) : (
        <>
          <CodeField
            label="Rules"
            hint={'key_prefix "config/web/" {\n  policy = "write"\n}'}
            text={draft.Rules ?? ""}
            set={(Rules) => change({ Rules })}
            line={Problem?.Line}
            error={Problem?.Line ? `Line ${Problem.Line}: ${Problem.Message}` : ""}
            warning={Ignored.map((word) => `“${word}” is not a kind of rule, so it has no effect.`).join(" ")}
          />
          <Input
            label="Datacenters"
            hint="For example dc1, dc2. Empty means all."
            value={datacenters}
            set={(text) => {
              setDatacenters(text);
              change({ Datacenters: text.match(/[^\s,]+/g) });
            }}
          />
        </>
      )}
    </>
  );
}

const CONFIG_HINTS: Record<string, object> = {
  jwt: { JWKSURL: "https://…", BoundIssuer: "…", BoundAudiences: ["…"], ClaimMappings: { sub: "name" } },
  kubernetes: { Host: "https://…", CACert: "…", ServiceAccountJWT: "…" },
};

function Method(of: FieldProps) {
  const { draft, base, change } = of;
  const [text, setText] = useState(draft.Config ? configText(draft.Config) : "");
  const [error, setError] = useState("");
  // After a merge, the draft may hold a secret that was typed here and is not stored yet.
  const [secrets] = useState(draft.Config);
  const type = (next: string): void => {
    setText(next);
    try {
      change({ Config: configFrom(next, secrets) });
      setError("");
    } catch (failure) {
      setError((failure as Error).message);
    }
  };
  return (
    <>
      {base === null && (
        <>
          <Name of={of} />
          <Choice of={of} field="Type" label="Type">
            <option>jwt</option>
            <option>kubernetes</option>
          </Choice>
        </>
      )}
      <Text of={of} field="DisplayName" label="Display name" />
      <Description of={of} />
      <Text of={of} field="MaxTokenTTL" label="Tokens expire after" hint={DURATION_HINT} />
      <Tick isOn={draft.TokenLocality === "global"} set={(isOn) => change({ TokenLocality: isOn ? "global" : "" })}>
        Tokens are valid in all datacenters
      </Tick>
      <CodeField
        label="Configuration"
        hint={JSON.stringify(CONFIG_HINTS[draft.Type ?? ""], null, 2)}
        text={text}
        set={type}
        line={Number(/at line (\d+)/.exec(error)?.[1])}
        error={error}
        blocks
      />
      {text.includes(HIDDEN) && <p class="dim">Leave {HIDDEN} as it is to keep the stored secret.</p>}
    </>
  );
}

function BindingRule(of: FieldProps) {
  const { draft, base, change } = of;
  const methods = useRead("methods", () => readList("auth-methods"));
  const isJwt = methods.value?.rows.find(({ Name: name }) => name === draft.AuthMethod)?.Type !== "kubernetes";
  const variable = isJwt ? "value.name" : "serviceaccount.name";
  const isTemplate = draft.BindType === "templated-policy";
  return (
    <>
      <Description of={of} />
      {base === null && (
        <>
          <Choice of={of} field="AuthMethod" label="Auth method">
            <option value="">{methods.value?.total === 0 ? "Create an auth method first" : "Choose one"}</option>
            {methods.value?.rows.map((method) => (
              <option>{idOf(method)}</option>
            ))}
          </Choice>
          {!methods.isLoaded && <Missing of={methods} what="auth methods" />}
        </>
      )}
      <Text
        of={of}
        field="Selector"
        label="Selector"
        hint={`For example ${variable} == "web". Empty means every login.`}
      />
      <Choice of={of} field="BindType" label="The login gets" also={{ BindVars: null }}>
        <option value="role">a role</option>
        <option value="policy">a policy</option>
        <option value="service">a service identity</option>
        <option value="node">a node identity</option>
        <option value="templated-policy">a templated policy</option>
      </Choice>
      <Text
        of={of}
        field="BindName"
        label="Its name"
        hint={isTemplate ? "For example builtin/service" : `For example web or \${${variable}}`}
        required
      />
      {isTemplate && (
        <Input
          label="The name that the template is for"
          hint={`For example web or \${${variable}}`}
          value={draft.BindVars?.name ?? ""}
          set={(name) => change({ BindVars: name ? { name } : null })}
        />
      )}
    </>
  );
}

export const FIELDS: Record<AclRecordKind, FunctionComponent<FieldProps>> = {
  tokens: Token,
  policies: Policy,
  roles: Role,
  "auth-methods": Method,
  "binding-rules": BindingRule,
};

/** What a new record starts as. */
export const BLANK: Record<AclRecordKind, AclRecord> = {
  tokens: {},
  policies: {},
  roles: {},
  "auth-methods": { Type: "jwt" },
  "binding-rules": { BindType: "role" },
};
