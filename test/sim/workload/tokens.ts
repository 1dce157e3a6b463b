// Two administrators create, change and delete tokens and policies, while other clients try those tokens at every agent.
// check/access.ts judges the decisions.
import type { Access, Decider } from "../check/access.ts";
import type { SimAgent } from "../sim-agent.ts";
import type { SimNode } from "../types.ts";
import { Clients } from "./clients.ts";

const ADMINISTRATORS = 2;
const USERS = 6;
const PAUSE_MS = 400;
const ADMINISTRATOR_PAUSE_MS = 1500;
/** Only the newest tokens and policies are used, so that their rights are cached when they change. */
const RECENT = 4;
const KEYS = ["acl/a", "acl/b"];
const keyRule = (key: string, access: string): string => `key "${key}" { policy = "${access}" }`;
const NODE_RULE = 'node_prefix "" { policy = "write" }';

const idOf = (kind: "a" | "5", token: number): string =>
  `${kind.repeat(8)}-0000-4000-8000-${String(token).padStart(12, "0")}`;

export class Tokens extends Clients {
  readonly name = "token";
  readonly #access: Access;
  #policies: string[] = [];
  #tokens = 0;
  #names = 0;

  constructor(access: Access) {
    super(ADMINISTRATORS + USERS, PAUSE_MS);
    this.#access = access;
  }

  protected override async turn(client: number): Promise<void> {
    if (client >= ADMINISTRATORS) return this.#use();
    await (this.#policies.length === 0 || this.random.below(2) === 0 ? this.#editPolicy() : this.#editToken());
    await this.sim.sleep(ADMINISTRATOR_PAUSE_MS);
  }

  override finish(): void {}

  async #editPolicy(): Promise<void> {
    const rules = [NODE_RULE, ...KEYS.map((key) => keyRule(key, this.pick(["read", "write"])))];
    const Rules = rules.filter(() => this.random.below(3) > 0).join("\n");
    const body = JSON.stringify({ Name: `p${++this.#names}`, Rules });
    if (this.#policies.length < RECENT && (this.#policies.length === 0 || this.random.below(2) === 0)) {
      const outcome = await this.ask(this.anyNode(), "PUT", "/v1/acl/policy", body);
      if (typeof outcome !== "string") this.#policies.push((JSON.parse(outcome.body) as { ID: string }).ID);
      return;
    }
    const id = this.pick(this.#policies);
    if (this.random.below(4) > 0) await this.ask(this.anyNode(), "PUT", `/v1/acl/policy/${id}`, body);
    else {
      this.#policies = this.#policies.filter((other) => other !== id);
      await this.ask(this.anyNode(), "DELETE", `/v1/acl/policy/${id}`);
    }
  }

  async #editToken(): Promise<void> {
    const Policies = [...new Set([this.pick(this.#policies), this.pick(this.#policies)])].map((ID) => ({ ID }));
    const choice = this.#tokens < RECENT ? 0 : this.random.below(3);
    const token = choice === 0 ? ++this.#tokens : this.#recentToken();
    const AccessorID = idOf("a", token);
    const body = JSON.stringify({ AccessorID, SecretID: idOf("5", token), Policies });
    if (choice === 2) await this.ask(this.anyNode(), "DELETE", `/v1/acl/token/${AccessorID}`);
    else await this.ask(this.anyNode(), "PUT", choice === 0 ? "/v1/acl/token" : `/v1/acl/token/${AccessorID}`, body);
  }

  #recentToken(): number {
    return Math.max(1, this.#tokens - this.random.below(RECENT));
  }

  async #use(): Promise<void> {
    const node = this.anyNode() as SimAgent;
    const choice = this.random.below(20);
    // Sometimes an old token, or one that does not exist.
    const token = choice < 3 ? this.random.below(this.#tokens + 2) : this.#recentToken();
    const secret = choice === 0 ? "anonymous" : idOf("5", token);
    const key = this.pick(KEYS);
    const write = [keyRule(key, "write")];
    const read = [keyRule(key, "read"), ...write];
    const [method, path, rules, decider] = this.pick<[string, string, string[], Decider]>([
      ["PUT", `/v1/kv/${key}?`, write, "current"],
      ["GET", `/v1/kv/${key}?${this.pick(["", "consistent&"])}`, read, "current"],
      ["GET", `/v1/kv/${key}?stale&`, read, "server"],
      ["PUT", "/v1/agent/maintenance?enable=false&", [NODE_RULE], "agent"],
    ]);
    const target = `${path}token=${secret}`;
    const judge = this.#access.begin({ node, secret, rules, decider, text: `${method} ${target}` });
    // `ask` reports a 403 as an unknown outcome, so the status is taken on the way.
    let status = 0;
    const request: SimNode["request"] = async (...asked) => {
      const reply = await node.request(...asked);
      ({ status } = reply);
      return reply;
    };
    await this.ask({ name: node.name, up: node.up, server: null, request }, method, target);
    if ([200, 403, 404].includes(status)) judge(status !== 403);
  }
}
