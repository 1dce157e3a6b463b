// Who may call a service and whom it may call, and the list of all intentions.
import { useState } from "preact/hooks";
import { get, messageOf } from "../data/agent.ts";
import { lastConfigChange, useIsPrimary } from "../data/config.ts";
import {
  entryNameOf,
  explain,
  hasOwnSettings,
  readDefault,
  readIntentionsEntry,
  readMatches,
  removeIntention,
  setIntention,
  unlessOff,
} from "../data/intentions.ts";
import { href, parameter } from "../data/place.ts";
import { useRead } from "../data/reads.ts";
import { canWrite, may } from "../data/rights.ts";
import { services } from "../data/store.ts";
import {
  ANY,
  type ServiceConnection,
  connectionOf,
  connectionsOf,
  isOwn,
  nameOf,
  overriddenBy,
  pairText,
  permissionText,
  type IntentionRule,
} from "../model/intentions.ts";
import { textFilter } from "../model/search.ts";
import { count, someOf } from "../model/words.ts";
import { ask } from "./dialog.tsx";
import { HeldList } from "./held-list.tsx";
import { Bar, Button, Empty, Filter, Head, Shown, Split } from "./parts.tsx";
import { Denied, Missing } from "./sign-in.tsx";

const REFRESH_MS = 30_000;
const SIDE_ROWS_MAX = 10;
const ROWS_MAX = 200;
const SUGGESTIONS_MAX = 500;

const ENFORCED = "Sidecars enforce intentions. gRPC clients without a proxy and edge clients do not.";
const OFF = "Intentions are off. To use them, set connect { enabled = true } on the servers.";
const ruleFor = (resource: string, name: string): string =>
  `${resource} ${JSON.stringify(name)} { policy = "read" intentions = "read" }`;

/** The section of a service's view. */
export function ServiceIntentions({ name }: { name: string }) {
  const read = async () => {
    const [callers, called] = await Promise.all([readMatches("destination", name), readMatches("source", name)]);
    const [allows, entry] = await Promise.all([readDefault(callers, name), readIntentionsEntry(name)]);
    return { callers, called, allows, providers: entry?.JWT?.Providers?.map(({ Name }) => Name) };
  };
  const reading = useRead(name, () => read().catch(unlessOff), lastConfigChange(), REFRESH_MS);
  const isPrimary = useIsPrimary();
  const { value } = reading;
  const side = (title: string, rules: IntentionRule[], fixed: "source" | "destination") => {
    const all = connectionsOf(rules, name, fixed);
    const others = all.slice(0, -1);
    return (
      <section aria-label={title}>
        <h3>{title}</h3>
        <HeldList rows={[...others.slice(0, SIDE_ROWS_MAX), all.at(-1)!]} keyOf={(each) => pairText(each)}>
          {(each) => <Row of={each} fixed={fixed} allows={value?.allows} isPrimary={isPrimary} others={others} />}
        </HeldList>
        {others.length > SIDE_ROWS_MAX && (
          <a class="link" href={href("intentions")}>
            See the intentions of {count(others.length - SIDE_ROWS_MAX, "more service")}
          </a>
        )}
        <Question {...{ [fixed]: name }} isPrimary={isPrimary} />
      </section>
    );
  };
  return (
    <>
      {value === null ? (
        <p class="dim">{OFF}</p>
      ) : value === undefined ? (
        <Missing of={reading} what={`the intentions of ${name}`} rule={ruleFor("service", name)} />
      ) : (
        <>
          <p class="caption dim">
            {ENFORCED} {value.providers && `Requests to ${name} also need a JWT from ${value.providers.join(" or ")}. `}
            {isPrimary === false && "Change them in the primary datacenter."}
          </p>
          {side(`Who may call ${name}`, value.callers, "destination")}
          {side(`Whom ${name} may call`, value.called, "source")}
          <Suggestions />
        </>
      )}
    </>
  );
}

/** The view of all intentions. */
export function Intentions() {
  const read = async () => {
    const rules = (await get<IntentionRule[] | null>("connect/intentions")) ?? [];
    return { rules, allows: await readDefault(await readMatches("destination", ANY).catch(() => rules), ANY) };
  };
  const reading = useRead("intentions", () => read().catch(unlessOff), lastConfigChange(), REFRESH_MS);
  const isPrimary = useIsPrimary();
  const { value } = reading;
  const all = value?.rules ?? [];
  const matches = textFilter(parameter("q"));
  const rows = all.filter((rule) => matches(`${rule.SourceName} ${rule.DestinationName} ${rule.Action}`));
  const rule = ruleFor("service_prefix", "");
  return (
    <Split
      side={
        value && (
          <>
            <Bar title="May one service call another?" />
            <Question isPrimary={isPrimary} />
            <Suggestions />
          </>
        )
      }
    >
      <Head
        title="Intentions"
        text={`${ENFORCED}${isPrimary === false ? " Change them in the primary datacenter." : ""}`}
      />
      {value === null ? (
        <Empty>{OFF}</Empty>
      ) : value === undefined ? (
        <Missing of={reading} what="intentions" rule={rule} />
      ) : all.length === 0 && may("read", "intention") === false ? (
        <Denied what="all intentions" rule={rule} />
      ) : (
        <>
          <Bar>
            <Shown amount={rows.length} of={all.length} />
            <Filter what="intentions" />
          </Bar>
          <HeldList rows={rows.slice(0, ROWS_MAX).map(connectionOf)} keyOf={(each) => pairText(each)}>
            {(each) => <Row of={each} allows={value.allows} isPrimary={isPrimary} />}
          </HeldList>
          <p class="foot">
            {rows.length > ROWS_MAX && `Filter the list to see the other ${rows.length - ROWS_MAX}. `}
            {all.length === 0 ? "There are no intentions. " : "The first intention that matches a call decides it. "}
            {value.allows !== undefined &&
              `The default policy ${value.allows ? "allows" : "denies"} calls that match none.`}
          </p>
        </>
      )}
    </Split>
  );
}

const ServiceLink = ({ name, peer }: { name: string; peer?: string }) =>
  name === ANY || peer ? (
    <>{nameOf(name, peer)}</>
  ) : (
    <a class="name" href={href("services", name)}>
      {name}
    </a>
  );

/** Asks first if a new intention for "any other service" would also change some of the `others`. */
function change(
  connection: ServiceConnection,
  action: "allow" | "deny",
  others: readonly ServiceConnection[],
): unknown {
  const run = () => setIntention(connection, action, true);
  const names = overriddenBy(connection, action, others).map(({ source }) => source);
  if (names.length === 0) return run();
  const verb = action === "allow" ? "Allow" : "Deny";
  return ask({
    title: `${verb} calls ${pairText(connection)}`,
    text: `This also applies to ${someOf(names)}, because it takes precedence over intentions whose destination is any service.`,
    verb: `${verb} calls`,
    run,
  });
}

async function remove(connection: ServiceConnection): Promise<void> {
  const entry = await readIntentionsEntry(connection.destination);
  const losses = [
    connection.rule?.Permissions && `its ${count(connection.rule.Permissions.length, "HTTP permission")}`,
    entry?.Sources.length === 1 &&
      hasOwnSettings(entry) &&
      "the metadata and JWT settings of its entry, which has no other intention",
  ].filter(Boolean);
  if (losses.length === 0) return removeIntention(connection);
  ask({
    title: `Remove the intention ${pairText(connection)}`,
    text: `This also removes ${losses.join(", and ")}. You can undo it for ten minutes, in this tab.`,
    verb: "Remove intention",
    run: () => removeIntention(connection),
  });
}

interface RowProps {
  of: ServiceConnection;
  /** The end that is the open service, and need not be named. */
  fixed?: "source" | "destination";
  /** The default policy, if it is known. */
  allows: boolean | undefined;
  isPrimary: boolean | undefined;
  /** The named connections of the same list, including those that it has no room for. */
  others?: readonly ServiceConnection[];
}

function Row({ of, fixed, allows, isPrimary, others = [] }: RowProps) {
  const { source, peer, destination, rule } = of;
  const other = fixed === "source" ? destination : source;
  const isRest = fixed !== undefined && other === ANY && !peer;
  const action = rule ? rule.Action : allows === undefined ? undefined : allows ? "allow" : "deny";
  const permissions = rule?.Permissions;
  const set = (to: "allow" | "deny") => (
    // One key for both, so that the focus stays when Allow becomes Deny.
    <Button key={action ? "set" : to} run={() => change(of, to, isRest ? others : [])}>
      {to === "allow" ? "Allow" : "Deny"}
      <span class="vh"> calls {pairText(of)}</span>
    </Button>
  );
  return (
    <>
      <p>
        {!fixed && <span class="dim">From </span>}
        {isRest ? (
          others.length > SIDE_ROWS_MAX ? (
            "Any service without an intention"
          ) : (
            "Any other service"
          )
        ) : (
          <ServiceLink name={other} peer={peer} />
        )}
        {!fixed && (
          <>
            <span class="dim"> to </span>
            <ServiceLink name={destination} />
          </>
        )}
        :{" "}
        <b class={action === "deny" ? "critical" : action ? "good" : "dim"}>
          {permissions ? "depends on the request" : action ? (action === "allow" ? "allowed" : "denied") : "unknown"}
        </b>
      </p>
      {isPrimary && canWrite("intention", destination) && (
        <>
          {!permissions && action !== "allow" && set("allow")}
          {!permissions && action !== "deny" && set("deny")}
          {isOwn(of) && (
            <Button key="remove" run={() => remove(of)}>
              Remove<span class="vh"> the intention {pairText(of)}</span>
            </Button>
          )}
        </>
      )}
      {!isOwn(of) && (
        <p class="caption dim">
          {rule ? `The intention ${pairText(connectionOf(rule))}` : "The default policy"} decides.
          {!rule && !action && " Your token is not allowed to read it."}
        </p>
      )}
      {permissions && (
        <div class="caption dim">
          {permissions.map((each, at) => (
            <p>
              {at + 1}. {permissionText(each)}
            </p>
          ))}
          The first match decides. Other requests follow the default policy
          {allows !== undefined && `, which ${allows ? "allows" : "denies"} them`}.{" "}
          <a class="link" href={href("config", entryNameOf(rule.DestinationName))}>
            Open the entry
          </a>
        </div>
      )}
      {rule?.Description && <p class="caption dim">{rule.Description}</p>}
    </>
  );
}

const Suggestions = () => (
  <datalist id="services">
    {services.value.slice(0, SUGGESTIONS_MAX).map(({ name }) => (
      <option value={name} />
    ))}
  </datalist>
);

/** Asks about a connection, or allows or denies it. It has a field for each end that is not given. */
function Question({ isPrimary, ...given }: { source?: string; destination?: string; isPrimary: boolean | undefined }) {
  const [typed, setTyped] = useState({ source: "", destination: "" });
  const [asked, setAsked] = useState(0);
  const [fault, setFault] = useState("");
  const source = given.source ?? typed.source.trim();
  const destination = given.destination ?? typed.destination.trim();
  const question = asked ? JSON.stringify([asked, source, destination]) : "";
  // An answer follows later changes of the intentions, so it is never left standing when it is no longer true.
  const read = async () =>
    question && explain(source, destination).catch((error) => `The web UI could not check this. ${messageOf(error)}`);
  const answer = useRead(question, read, lastConfigChange(), REFRESH_MS);
  const run = async (action?: "allow" | "deny"): Promise<void> => {
    setFault("");
    try {
      if (!source || !destination) throw new Error("Enter the name of a service, or * for any service.");
      if (action) await setIntention({ source, destination, rule: undefined }, action, false);
      setAsked(asked + 1);
    } catch (error) {
      setFault(messageOf(error));
    }
  };
  const field = (end: "source" | "destination", label: string) =>
    given[end] === undefined && (
      <input
        list="services"
        aria-label={label}
        placeholder={label}
        autocomplete="off"
        autocapitalize="off"
        spellcheck={false}
        class={given.source || given.destination ? "" : "whole"}
        value={typed[end]}
        onInput={(event) => {
          setTyped({ ...typed, [end]: event.currentTarget.value });
          setAsked(0);
          setFault("");
        }}
      />
    );
  const mayWrite =
    canWrite("intention", given.destination) || (destination !== "" && canWrite("intention", destination));
  return (
    <>
      <form
        class="fields tight"
        onSubmit={(event) => {
          event.preventDefault();
          void run();
        }}
      >
        {field("source", "Calling service")}
        {field("destination", "Called service")}
        <button class="button">Check</button>
        {isPrimary && mayWrite && (
          <>
            <Button run={() => run("allow")}>Allow</Button>
            <Button run={() => run("deny")}>Deny</Button>
          </>
        )}
      </form>
      <p role="status" class={fault && "critical"}>
        {fault || answer.value}
      </p>
    </>
  );
}
