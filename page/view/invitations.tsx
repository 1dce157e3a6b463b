// Lists, creates and revokes the invitations with which machines join. A secret is held only while it is shown.
import { useLayoutEffect, useRef, useState } from "preact/hooks";
import type { ShownInvitation } from "../../src/types/invitation.ts";
import { agent, api, apiAddress, get, inTime, messageOf, put } from "../data/agent.ts";
import { now } from "../data/connection.ts";
import { copy, notify } from "../data/notices.ts";
import { useRead } from "../data/reads.ts";
import { canWrite, may, whyReadOnly } from "../data/rights.ts";
import { recall } from "../data/settings.ts";
import { isValid, validFirst, validity, whoMayJoin } from "../model/invitations.ts";
import { exactTime } from "../model/words.ts";
import { ask } from "./dialog.tsx";
import { Bar, Button, Copy, Empty } from "./parts.tsx";
import { ClusterHead, Commands } from "./report-parts.tsx";
import { Missing } from "./sign-in.tsx";
import { Table } from "./table.tsx";

type Created = ShownInvitation & { Invitation: string };

/** The first two are all that a server's invitation allows. */
const LIFETIMES = [
  ["1h", "1 hour"],
  ["24h", "1 day"],
  ["168h", "7 days"],
  ["720h", "30 days"],
];

export const Invitations = () => (agent.value?.Managed ? <List /> : <NotSetUp />);

/** `proconsul ui` serves only this browser, so an agent cannot use its address. */
const workerAddress = (): string => (recall("pass") ? "https://<the Worker's address>" : apiAddress());

const NotSetUp = () => (
  <div class="pane report">
    <ClusterHead
      tab="invitations"
      text={
        agent.value?.Sleeps
          ? "A Worker needs no machines, but their agents can attach to it."
          : "An invitation lets new machines join the datacenter."
      }
    />
    <div class="empty">
      {agent.value?.Sleeps ? (
        <>
          <p>
            Give the machine's agent these settings, and the Worker's secret, <code>PROCONSUL_TOKEN</code>, as{" "}
            <code>gateway_token</code>:
          </p>
          <Commands of={[`datacenter = "${agent.value.Datacenter}"`, `retry_join = ["${workerAddress()}"]`]} />
        </>
      ) : (
        <>
          <p>
            Invitations work only in a datacenter that was set up by <code>proconsul init</code>, and this agent was not
            set up that way. To add a machine, give it the settings, keys and tokens of the other agents, and run:
          </p>
          <Commands of={["proconsul agent -config-dir=<directory> -retry-join=<server>"]} />
        </>
      )}
    </div>
  </div>
);

function List() {
  const list = useRead("invitations", () => get<ShownInvitation[]>("operator/invitations"), null, 5000);
  const [created, setCreated] = useState<Created | null>(null);
  const mayWrite = canWrite("acl");
  const revoke = (invitation: ShownInvitation): void => {
    const { ID } = invitation;
    const [verb, done] = isValid(invitation, Date.now()) ? ["Revoke", "Revoked"] : ["Delete", "Deleted"];
    const what = `the invitation for ${whoMayJoin(invitation)}`;
    ask({
      title: `${verb} ${what}?`,
      text: "No machine can join with it afterwards. Machines that have joined stay, and keep their tokens.",
      verb: `${verb} invitation`,
      async run() {
        await api.write("DELETE", `operator/invitation/${encodeURIComponent(ID)}`, inTime());
        setCreated((shown) => (shown?.ID === ID ? null : shown));
        notify(`${done} ${what}`);
      },
    });
  };
  return (
    <div class="pane report">
      <ClusterHead tab="invitations" text="An invitation lets new machines join the datacenter." />
      {created ? <Secret of={created} hide={() => setCreated(null)} /> : mayWrite && <Create show={setCreated} />}
      {list.isLoaded && list.error !== undefined && (
        <p class="note">This list may be out of date. {messageOf(list.error)}</p>
      )}
      {!list.value ? (
        <Missing of={list} what="invitations" rule='acl = "read"' />
      ) : (
        <>
          {!whyReadOnly.value && may("write", "acl") === false && (
            <p class="dim">
              To create or revoke an invitation, you need a token with <code>acl = "write"</code>.
            </p>
          )}
          <Bar title="Invitations" />
          <Table
            label="Invitations"
            rows={validFirst(list.value, Date.now())}
            keyOf={({ ID }) => ID}
            empty={<Empty>There are no invitations.</Empty>}
            columns={[
              {
                title: "For",

                cell: (row) => <span title={whoMayJoin(row)}>{whoMayJoin(row)}</span>,
              },
              { title: "Used", class: "xs", cell: ({ UsedBy, Uses }) => `${UsedBy.length} of ${Uses}` },
              { title: "Valid for", class: "s", cell: (row) => <Validity of={row} /> },
              {
                title: "Used by",
                class: "wide dim cut",
                cell: ({ UsedBy }) => {
                  const names = UsedBy.map(({ Node }) => Node).join(", ");
                  return <span title={names}>{names}</span>;
                },
              },
              { title: "ID", class: "wide", cell: ({ ID }) => <Copy text={ID} /> },
              {
                title: "Actions",
                class: "s end controls",
                cell: (row) =>
                  mayWrite && (
                    <Button run={() => revoke(row)}>{isValid(row, Date.now()) ? "Revoke…" : "Delete…"}</Button>
                  ),
              },
            ]}
          />
        </>
      )}
    </div>
  );
}

function Validity({ of }: { of: ShownInvitation }) {
  // The signal ticks only once a second, and the row's button goes by the exact time.
  const nowMs = Math.max(now.value, Date.now());
  return (
    <time class={isValid(of, nowMs) ? "" : "dim"} title={`Until ${exactTime(Date.parse(of.ExpirationTime))}`}>
      {validity(of, nowMs)}
    </time>
  );
}

function Create({ show }: { show(created: Created): void }) {
  const [terms, setTerms] = useState({ role: "client", uses: "1", ttl: "1h", name: "" });
  const [error, setError] = useState("");
  const isBusy = useRef(false);
  const { role, uses, name } = terms;
  const lifetimes = LIFETIMES.slice(0, role === "client" ? undefined : 2);
  const ttl = lifetimes.some(([value]) => value === terms.ttl) ? terms.ttl : "24h";
  const isNew = role === "datacenter";
  const field = (key: keyof typeof terms, value: string) => ({
    value,
    onInput: (event: Event) => setTerms({ ...terms, [key]: (event.target as HTMLInputElement).value }),
  });
  const submit = async (event: Event): Promise<void> => {
    event.preventDefault();
    if (isBusy.current) return;
    isBusy.current = true;
    try {
      const who = isNew ? { Datacenter: name.trim() } : { Node: name.trim(), Uses: Number(uses) };
      const created = await put<Created>("operator/invitation", {}, { ...who, Server: role !== "client", TTL: ttl });
      notify(`Created an invitation for ${whoMayJoin(created)}`);
      show(created);
    } catch (failure) {
      setError(messageOf(failure));
    }
    isBusy.current = false;
  };
  return (
    <form aria-label="New invitation" onSubmit={submit}>
      <div class="fields">
        <label>
          Invite
          <select {...field("role", role)}>
            <option value="client">client agents</option>
            <option value="server">servers</option>
            <option value="datacenter">a new datacenter</option>
          </select>
        </label>
        {!isNew && (
          <label>
            How many <input type="number" class="xs" min={1} max={1000} required {...field("uses", uses)} />
          </label>
        )}
        <label>
          Valid for
          <select {...field("ttl", ttl)}>
            {lifetimes.map(([value, title]) => (
              <option value={value}>{title}</option>
            ))}
          </select>
        </label>
        <label>
          {isNew ? "Datacenter name" : "Node name"}
          <input
            placeholder={isNew ? "" : "any"}
            required={isNew}
            pattern={isNew ? ".*\\S.*" : undefined}
            autocapitalize="off"
            spellcheck={false}
            {...field("name", name)}
          />
        </label>
        <button class="button primary">Create invitation</button>
      </div>
      {role !== "client" && <p class="note">Anyone who has a server's invitation can take over the datacenter.</p>}
      {error && (
        <p class="note bad" role="alert">
          {error}
        </p>
      )}
    </form>
  );
}

function Secret({ of, hide }: { of: Created; hide(): void }) {
  const box = useRef<HTMLElement>(null);
  useLayoutEffect(() => box.current?.querySelector("button")?.focus(), []);
  const done = (): void => {
    hide();
    document.querySelector("main")?.focus({ preventScroll: true });
  };
  return (
    <section class="problems once" aria-label="New invitation" ref={box}>
      <h2>Invitation for {whoMayJoin(of)}</h2>
      <p class="dim">
        Copy it now, because it is shown only once. It is valid until {exactTime(Date.parse(of.ExpirationTime))}.
      </p>
      <pre class="output">{of.Invitation}</pre>
      <div class="actions">
        <Button kind="primary" run={() => copy(of.Invitation, "the invitation")}>
          Copy invitation
        </Button>
        <Button run={done}>Done</Button>
      </div>
      <p class="dim">Run these on each new machine. The first asks you to paste the invitation.</p>
      <Commands of={["proconsul init -join=-", "systemctl enable --now proconsul"]} />
    </section>
  );
}
