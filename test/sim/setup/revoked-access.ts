// An owner creates and deletes tokens and restores snapshots, while a stranger and the deleted tokens keep trying to
// write.
import { anonymousToken, builtinPolicies } from "../../../src/acl/builtin-records.ts";
import { ANONYMOUS_SECRET_ID } from "../../../src/acl/builtin.ts";
import { managementToken } from "../../../src/acl/new-token.ts";
import { snapshotRestoreAccess } from "../../../src/agent/actions/snapshots.ts";
import { stateToRestore } from "../../../src/features/backup/archive/state-for-restore.ts";
import { newRequest } from "../../../src/rpc/request.ts";
import { StateStore } from "../../../src/state/store.ts";
import type { StoredToken } from "../../../src/types/acl.ts";
import { OperationalError } from "../../../src/types/error.ts";
import { MANAGEMENT_TOKEN } from "../acl-settings.ts";
import type { Committed, Reference } from "../check/reference.ts";
import type { Demand } from "../simulate.ts";
import { chance } from "../streams.ts";
import { Clients } from "../workload/clients.ts";
import type { World } from "../world.ts";
import { FIRST_TOKEN } from "./machine.ts";
import type { SecureSite } from "./site.ts";

const CLOSED = "what was closed stays closed";
const KEPT = "a restore locks nobody out";

const OWNERS = 3;
const PAUSE_MS = 1500;
const WAIT_MS_MAX = 10_000;
const SNAPSHOTS_MAX = 8;
const FOREIGN_TOKEN = "ffffffff-2222-3333-4444-555555555555";
const MANAGES = { Policies: [{ Name: "global-management" }] };

const bytesOf = (store: StateStore): Uint8Array => stateToRestore(store.snapshot(), Math.max(store.lastIndex, 2));

/** Another datacenter, with ACLs. Its token may come in once, and is then deleted like any other. */
function foreignStore(): StateStore {
  const store = new StateStore();
  const AccessorID = "ffffffff-0000-0000-0000-000000000001";
  const management = managementToken({ AccessorID, SecretID: FOREIGN_TOKEN, Description: "", CreateTime: 1 });
  store.apply(2, { type: "level.set", level: 2 });
  store.apply(3, { type: "acl.initialize", policies: builtinPolicies(), anonymous: anonymousToken(1), management });
  return store;
}

export class RevokedAccess extends Clients {
  readonly name: string = CLOSED;
  readonly #world: World;
  readonly #site: SecureSite;
  readonly #reference: Reference;
  /** A datacenter without ACLs, and one with. */
  readonly #foreign = [bytesOf(new StateStore()), bytesOf(foreignStore())];
  readonly #own: Uint8Array[] = [];
  /** The secrets whose deletion is committed. */
  readonly #deleted = new Set<string>();
  /** The secrets of the owner and of the machines, unless deleted. */
  readonly #needed = new Set<string>();
  #isSecured = false;

  constructor(world: World, site: SecureSite, reference: Reference) {
    super(OWNERS, PAUSE_MS);
    this.#world = world;
    this.#site = site;
    this.#reference = reference;
    reference.onCommitted((committed) => this.#committed(committed));
  }

  /** Once all is well, every server must say 403, where a fault could also give another error. */
  get refusals(): Demand {
    let open: string | null = "the attempts have not ended";
    const tryAll = async (): Promise<void> => {
      for (const agent of this.#world.running)
        for (const secret of [null, ANONYMOUS_SECRET_ID, ...this.#deleted]) {
          open = `${agent.name} does not answer ${secret ?? "a bootstrap"} with 403`;
          while ((await this.#tryWrite(secret, agent)) !== 403) await this.#world.sleep(PAUSE_MS);
        }
      open = null;
    };
    return { checker: CLOSED, withinMs: 120_000, begin: () => void tryAll(), problem: () => open };
  }

  override finish(): void {}

  protected override async turn(): Promise<void> {
    const { state } = this.#reference;
    if (state.aclTokenBySecret(MANAGEMENT_TOKEN).value === null) {
      const body = JSON.stringify({ ...MANAGES, SecretID: MANAGEMENT_TOKEN });
      return void (await this.#site.request("PUT", `/v1/acl/token?token=${FIRST_TOKEN}`, body));
    }
    const spare = state
      .aclTokens()
      .value.filter(({ SecretID }) => SecretID !== ANONYMOUS_SECRET_ID && !this.#needed.has(SecretID));
    const draw = this.random.float();
    if (draw < 0.15) await this.#site.request("PUT", "/v1/acl/token", JSON.stringify(MANAGES));
    else if (draw < 0.3) this.#own[this.random.below(Math.min(this.#own.length + 1, SNAPSHOTS_MAX))] = bytesOf(state);
    else if (draw < 0.55) {
      // Half of the deletions race with a restore.
      const restoring = chance(this.random, 0.5) ? this.#restore() : null;
      if (spare.length > 0) await this.#site.request("DELETE", `/v1/acl/token/${this.pick(spare).AccessorID}`);
      await restoring;
    } else if (draw < 0.7) await this.#restore();
    else await this.#tryWrite(this.pick([null, ANONYMOUS_SECRET_ID, ...this.#deleted]), this.anyNode());
  }

  /** Skips HTTP, whose gzip would not replay, but not the routing, which waits until a new leader has caught up. */
  async #restore(): Promise<void> {
    const world = this.#world;
    const snapshot = this.pick(this.#own.length > 0 && chance(this.random, 0.6) ? this.#own : this.#foreign);
    const agent = world.leader?.running?.agent;
    if (agent === undefined) return;
    const args = { state: snapshot, access: "" as const, isDryRun: false };
    const request = newRequest(snapshotRestoreAccess, args, { token: MANAGEMENT_TOKEN, datacenter: "" });
    const restore = async () => agent.route.act(request);
    const restoring = restore()
      .then(({ Access: report }) => {
        world.fire(`restore-${report?.Mode}`);
        if ((report?.LeftOut ?? 0) > 0) world.fire("restore-left-tokens-out");
      })
      .catch((error: unknown) => {
        if (!(error instanceof OperationalError)) world.found("no error is thrown", `a restore: ${String(error)}`);
      });
    await Promise.race([restoring, world.sleep(WAIT_MS_MAX)]);
  }

  /** A write, because reads may use rights that an agent has cached. Null asks for a bootstrap. */
  async #tryWrite(
    secret: string | null,
    node: Pick<ReturnType<RevokedAccess["anyNode"]>, "name" | "request">,
  ): Promise<number> {
    const target = secret === null ? `/v1/acl/bootstrap?token=${ANONYMOUS_SECRET_ID}` : `/v1/kv/door?token=${secret}`;
    const asking = node.request("PUT", target).catch(() => null);
    const status = (await Promise.race([asking, this.#world.sleep(WAIT_MS_MAX)]))?.status ?? 0;
    if (status === 200) this.#world.found(CLOSED, `${node.name} let ${secret ?? "a stranger"} in`);
    if (status === 403) this.answered += 1;
    return status;
  }

  /** Judges every entry, so that access that is open for a moment counts too. */
  #committed({ command, changes }: Committed): void {
    const world = this.#world;
    const { state } = this.#reference;
    for (const { table, before, after } of changes) {
      if (table !== "aclTokens") continue;
      const token = (after ?? before) as StoredToken;
      if (after === null) {
        this.#deleted.add(token.SecretID);
        this.#needed.delete(token.SecretID);
        if (token.SecretID === FIRST_TOKEN) world.fire("first-token-deleted");
      } else if (token.SecretID === MANAGEMENT_TOKEN || /, from (init|invitation)/.test(token.Description))
        this.#needed.add(token.SecretID);
    }
    const has = (secret: string): boolean => state.aclTokenBySecret(secret).value !== null;
    const back = [...this.#deleted].find(has);
    const lost = [...this.#needed].find((secret) => !has(secret));
    if (this.#isSecured && state.aclResetIndex() === 0) world.found(CLOSED, `${command?.type} allows a bootstrap`);
    if (back !== undefined) world.found(CLOSED, `${command?.type} has brought back the deleted token ${back}`);
    if (lost !== undefined) world.found(KEPT, `${command?.type} has removed the token ${lost}`);
    this.#isSecured ||= state.aclResetIndex() > 0;
  }
}
