// While Consul is the source of truth, the store holds a copy of its data. This keeps the tokens, roles and policies of
// that copy current. It reads them from Consul's API, because the time that a snapshot takes grows with the number of
// keys. See ../DESIGN.md.
import type { CopiedRow } from "../../../state/commands/source-of-truth-fence.ts";
import type { StateStore } from "../../../state/store.ts";
import type { StoredToken } from "../../../types/acl.ts";
import { decodeBase64 } from "../../../util/base64.ts";
import { decode, type Decoder } from "../../../util/decode-json.ts";
import { policyRow, roleRow, tokenRow } from "../consul/acl-rows.ts";
import { type Conversions, converted, timeBytes } from "../consul/go-types.ts";
import { indexOf, jsonOf } from "./consul-api.ts";
import { refusal } from "./preflight.ts";
import type { Task } from "./leader-task.ts";
import { each, SerialWork } from "./waiting.ts";

/** What a row and an item of Consul's list have in common. */
interface Listed {
  readonly ID?: string;
  readonly AccessorID?: string;
  readonly Hash: string | null;
  readonly ModifyIndex: number;
  /** A token from before Consul 1.4. Only a snapshot brings it, and only if it has no rules of its own. */
  readonly Legacy?: boolean;
}

interface Kind {
  readonly table: "aclTokens" | "aclRoles" | "aclPolicies";
  readonly list: string;
  readonly item: string;
  readonly row: Decoder<object>;
  ours(store: StateStore): readonly Listed[];
}

/** They are read in this order, so that no token or role arrives without a policy that limits it. */
export const ACL_KINDS: readonly Kind[] = [
  { table: "aclTokens", list: "tokens", item: "token", row: tokenRow, ours: (store) => store.aclTokens().value },
  { table: "aclRoles", list: "roles", item: "role", row: roleRow, ours: (store) => store.aclRoles().value },
  {
    table: "aclPolicies",
    list: "policies",
    item: "policy",
    row: policyRow,
    ours: (store) => store.aclPolicies().value,
  },
];

const goTime = (text: string): Uint8Array => timeBytes(Date.parse(text));
const AS_IN_SNAPSHOT: Conversions = { Hash: decodeBase64, CreateTime: goTime, ExpirationTime: goTime };

const idOf = ({ AccessorID, ID }: Listed): string => AccessorID ?? ID ?? "";

/** Lives for one term of a leader. */
export class AclCopy {
  /** Rises with every update. A snapshot that was requested before that may have older ACLs than the store. */
  version = 0;
  readonly #task: Task;
  readonly #serial = new SerialWork();
  /** The update that has not started yet. */
  #next: Promise<void> | null = null;

  constructor(task: Task) {
    this.#task = task;
  }

  /** Resolves when the store has the ACLs that Consul had at the time of the call. Callers share an update. */
  update(): Promise<void> {
    return (this.#next ??= this.#serial.take(() => {
      this.#next = null;
      return this.#update();
    }));
  }

  /** Writes rows of a snapshot that was requested at `version`, but no ACLs that may be outdated. */
  async write(task: Task, rows: readonly CopiedRow[], index: number, version: number): Promise<void> {
    // No update can write in this phase, and the switch must not wait for one.
    if (task.record.Phase === "switching") return task.copy(rows, index);
    const isAcl = ([name]: CopiedRow): boolean => ACL_KINDS.some(({ table }) => table === name);
    await this.#serial.take(() => task.copy(version === this.version ? rows.filter(isAcl) : [], index));
    await task.copy(
      rows.filter((row) => !isAcl(row)),
      index,
    );
  }

  async #update(): Promise<void> {
    const task = this.#task;
    const { Phase, Epoch, CopiedAtMs } = task.record;
    if (Phase !== "copy" && Phase !== "front") return;
    if (CopiedAtMs === 0) throw refusal("the first copy is not complete");
    const changes: CopiedRow[] = [];
    for (const kind of ACL_KINDS) await this.#compare(kind, changes);
    if (task.record.Epoch !== Epoch) return;
    const written = changes.filter(([, , row]) => row !== null).reverse();
    const index = written.reduce((max, [, , row]) => Math.max(max, (row as Listed).ModifyIndex), 0);
    try {
      await task.copy([...changes.filter(([, , row]) => row === null), ...written], index);
    } finally {
      this.version++;
    }
  }

  async #compare({ table, list, item, row, ours }: Kind, changes: CopiedRow[]): Promise<void> {
    const { consul, agent } = this.#task;
    const reply = await consul.send({ method: "GET", target: `/v1/acl/${list}?consistent` });
    // Consul does not know the tokens of machines from `init`.
    const own = table === "aclTokens" ? agent.serverRole.tokensOfInit() : null;
    const isOwn = (one: Listed): boolean => own?.has((one as StoredToken).AccessorID) === true;
    const known = new Map(ours(agent.server.state).flatMap((one) => (isOwn(one) ? [] : [[idOf(one), one] as const])));
    if ([...known.values()].some(({ ModifyIndex }) => ModifyIndex > indexOf(reply)))
      throw refusal(`Consul's index of ${list} went back`);
    const changed = (jsonOf<Listed[] | null>(reply) ?? []).filter((theirs) => {
      const old = known.get(idOf(theirs));
      known.delete(idOf(theirs));
      if (old === undefined) return !theirs.Legacy;
      return old.ModifyIndex !== theirs.ModifyIndex || old.Hash !== (theirs.Hash ?? "");
    });
    for (const id of known.keys()) changes.push([table, id, null]);
    await each(changed.map(idOf), async (id) => {
      const json = await consul.getIfPresent<{ SecretID?: string; Rules?: string }>(`/v1/acl/${item}/${id}?consistent`);
      if (json?.SecretID === "<hidden>") throw refusal("migration.consul_token must be a management token");
      const isGone = json === null || (table === "aclTokens" && Boolean(json.Rules));
      changes.push([table, id, isGone ? null : decode(row, converted(json, AS_IN_SNAPSHOT))]);
    });
  }
}
