// What lies between the applications and the agents: names, a balancer, and proxies that lose, hold and repeat requests.
import type { Random } from "../../../src/util/random.ts";
import type { Uplink } from "../apps/process.ts";
import { between, chance, pick } from "../streams.ts";
import type { SimReply } from "../types.ts";
import type { World } from "../world.ts";

/** What may happen to a request. Each is a kind of fault. */
export type Mishap = "http-reply-lost" | "http-late" | "http-duplicate";

const BALANCER = "http://balancer";
/** The last is longer than the store keeps a result. */
const DELAYS_MS = [100, 3000, 3000, 30_000, 100_000];
const LOOK_MS = 1000;
const GATEWAY_TIMEOUT: SimReply = { status: 504, headers: new Map(), body: "<html>Gateway Time-out</html>" };

const fetchError = (code: string): Error =>
  new TypeError("fetch failed", { cause: Object.assign(new Error(code), { code }) });

export class Front {
  /** The active faults, each with the share of requests that it hits. */
  readonly mishaps: Set<{ kind: Mishap; share: number }> = new Set();
  /** The applications whose new connections are refused. */
  readonly refused: Set<string> = new Set();
  readonly #world: World;
  readonly #random: Random;

  constructor(world: World) {
    this.#world = world;
    this.#random = world.random("front");
  }

  /** Has an address for each agent, or that of a balancer which picks any agent for each request. */
  uplink(name: string, isBalanced: boolean): Uplink {
    const world = this.#world;
    const addresses = isBalanced ? [BALANCER] : world.nodes.map((_, at) => `http://agent${at}`);
    const send = async (method: string, target: string, body: string | undefined, at: number): Promise<SimReply> => {
      // The names follow the machines as those are replaced.
      const node = at < 0 ? pick(this.#random, world.nodes) : world.nodes[at % world.nodes.length]!;
      world.trace(`${name} > ${node.name} ${method} ${target} ${body ?? ""}`);
      const reply = await node.request(method, target, body).catch(({ message }: Error) => {
        throw fetchError(message.includes("refused") ? "ECONNREFUSED" : "ECONNRESET");
      });
      const verdict = reply.headers.has("idempotent-replayed") ? "replayed" : verdictOf(reply);
      world.trace(
        `${name} < ${node.name} ${target} ${reply.status} ${verdict ?? ""} ${reply.status < 400 ? "" : reply.body}`,
      );
      if (verdict !== undefined) world.fire(`key-${verdict}`);
      if (node.isReleased && target.startsWith("/v1/once/")) world.fire("key-at-old-agent");
      return reply;
    };
    return {
      addresses,
      request: (method, target, body, address) =>
        this.refused.has(name)
          ? this.#refuse()
          : this.#carry(
              () => send(method, target, body, isBalanced ? -1 : addresses.indexOf(address)),
              target.includes("once-key=") ? () => send(method, target, body, -1) : null,
            ),
    };
  }

  async #carry(send: () => Promise<SimReply>, sendCopy: (() => Promise<SimReply>) | null): Promise<SimReply> {
    // No client can be safe if a proxy repeats a plain write, or one whose refusal it has passed on.
    const duplicate = (): void => {
      if (sendCopy !== null && this.#hits("http-duplicate"))
        this.#delay()
          .then(sendCopy)
          .catch(() => {});
    };
    const isLate = this.#hits("http-late");
    const sent = isLate ? this.#delay().then(send) : send();
    if (isLate ? chance(this.#random, 0.5) : this.#hits("http-reply-lost")) {
      duplicate();
      const ended = sent.catch(() => {});
      if (!isLate) await ended;
      return this.#noReply();
    }
    const reply = await sent;
    if (verdictOf(reply) === "honoured") duplicate();
    return reply;
  }

  async #refuse(): Promise<never> {
    this.#world.fire("http-refused");
    await this.#world.sleep(1);
    throw fetchError("ECONNREFUSED");
  }

  async #noReply(): Promise<SimReply> {
    await this.#world.sleep(1);
    const how = pick(this.#random, ["reset", "proxy", "silence"]);
    if (how === "reset") throw fetchError("ECONNRESET");
    return how === "proxy" ? GATEWAY_TIMEOUT : new Promise(() => {});
  }

  #hits(mishap: Mishap): boolean {
    const active = [...this.mishaps].find(({ kind }) => kind === mishap);
    if (active === undefined || !chance(this.#random, active.share)) return false;
    this.#world.fire(mishap);
    return true;
  }

  /** Ends with the faults at the latest, so that the last checks see what the request did. */
  async #delay(): Promise<void> {
    const world = this.#world;
    let leftMs = between(this.#random, 0, pick(this.#random, DELAYS_MS));
    for (; leftMs > 0 && !world.isHealing; leftMs -= LOOK_MS) await world.sleep(Math.min(leftMs, LOOK_MS));
  }
}

const verdictOf = ({ headers }: SimReply): string | undefined => headers.get("x-proconsul-idempotency");
