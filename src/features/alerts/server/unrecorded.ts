// Alerts are normally recorded in the replicated log, and sent by the leader. That cannot work when the trouble is that
// there is no leader, or no room on the disk. Each server sends those two alerts by itself, and keeps its open ones in
// a file, so that they close after a restart.
import { count, someOf } from "../../../causes/words.ts";
import type { AlertRecord } from "../../../state/commands/alert.ts";
import { StateStore } from "../../../state/store.ts";
import { alerts as alertsTable } from "../../../state/tables/alerts.ts";
import type { AlertSeverity } from "../../../types/alerts.ts";
import { text, utf8 } from "../../../util/bytes.ts";
import { ownTrouble } from "../logic/finding.ts";
import { AlertDispatcher } from "./dispatcher.ts";
import type { AlertHost } from "./host.ts";
import { askServer } from "./own-trouble.ts";

const FILE = "own-alerts.json";
const AFTER_MS = 60_000;
const ASK_MS = 10_000;

/** The alerts `leader` and `storage` of one server. */
export class Unrecorded {
  readonly #host: AlertHost;
  readonly #state = new StateStore();
  #dispatcher: AlertDispatcher | null = null;
  #isReady = false;
  #isUnsaved = false;
  #saving: Promise<void> = Promise.resolve();
  #askAtMs = -Infinity;
  /** Whether each other voter has a leader, by its name. Those that do not answer are absent. */
  #others = new Map<string, boolean>();

  constructor(host: AlertHost) {
    this.#host = host;
    this.#state.apply(2, { type: "level.set", level: alertsTable.formatVersion });
    void this.#load();
  }

  /**
   * Takes this server's present trouble.
   * @param isAdrift true if it belongs to a group, but has no leader.
   * @param storage a sentence about its disk, or "".
   */
  report(isAdrift: boolean, storage: string): void {
    if (!this.#isReady) return;
    if (this.#isUnsaved) void this.#save();
    if (isAdrift) void this.#ask();
    const { receivers } = this.#host.settings;
    const [leader, severity] = isAdrift ? this.#adrift() : [""];
    if (isAdrift || storage !== "" || this.#state.alerts().length + this.#state.alertMessages().length > 0)
      this.#dispatcher ??= new AlertDispatcher(this.#host, {
        state: () => this.#state,
        write: async (command) => {
          const { result, changes } = this.#state.apply(this.#state.lastIndex + 1, command);
          await this.#save();
          this.#dispatcher?.changed(changes);
          return result.ok && result.value;
        },
        times: null,
        afterMs: AFTER_MS,
      });
    this.#dispatcher?.found([
      ownTrouble("leader", { text: leader }, receivers, severity),
      ownTrouble("storage", { text: storage }, receivers),
    ]);
  }

  reload(): void {
    this.#dispatcher?.reload();
  }

  stop(): void {
    this.#dispatcher?.stop();
  }

  async #load(): Promise<void> {
    try {
      const bytes = await this.#host.agent.platform.blobs.read(FILE);
      if (bytes !== null) this.#state.apply(3, JSON.parse(text(bytes)) as AlertRecord);
    } catch (error) {
      this.#host.log.warn("failed to read this server's own alerts", { error });
    }
    this.#isReady = true;
  }

  /** Never rejects: a full disk must not hold up the message about it. */
  #save(): Promise<void> {
    this.#isUnsaved = false;
    const record = { type: "alert.record", alerts: this.#state.alerts(), messages: this.#state.alertMessages() };
    const saving = (this.#saving = this.#saving
      .then(() => this.#host.agent.platform.blobs.write(FILE, utf8(JSON.stringify(record))))
      .catch(() => void (this.#isUnsaved = true)));
    return this.#host.agent.timers.within(ASK_MS, saving, () => new Error()).catch(() => {});
  }

  async #ask(): Promise<void> {
    const { agent } = this.#host;
    const { raft, group } = agent.server;
    if (agent.timers.now < this.#askAtMs) return;
    this.#askAtMs = agent.timers.now + ASK_MS;
    const others = new Map<string, boolean>();
    const asked = raft.configuration.servers.filter(({ id, voter, witness }) => voter && !witness && id !== raft.id);
    await Promise.allSettled(
      asked.map(async (server) => {
        const hasLeader = (await askServer(agent, server))?.hasLeader;
        if (hasLeader !== undefined) others.set(group.nameOf(server.id) || server.id, hasLeader);
      }),
    );
    this.#others = others;
  }

  /**
   * The text and severity for a server without a leader. It cannot tell an outage from being cut off, so the text says
   * only what the other servers have answered.
   */
  #adrift(): [string, AlertSeverity] {
    const { config, server } = this.#host.agent;
    const voters = server.raft.configuration.servers.filter(({ voter }) => voter);
    const first = `${config.nodeName} has had no leader for a minute.`;
    const led = [...this.#others].flatMap(([name, hasLeader]) => (hasLeader ? name : [])).sort();
    if (led.length > 0)
      return [`${first} There is one for ${someOf(led)}, so the trouble is with this server.`, "critical"];
    const own = +voters.some(({ id }) => id === server.raft.id);
    const silent = voters.length - own - this.#others.size;
    if (silent <= voters.length / 2)
      return [
        `${first} Too few servers have one, so the datacenter accepts no writes and sends no other alerts.`,
        "outage",
      ];
    const lost = `${count(silent, "other server")} of the ${voters.length}`;
    return [
      `${first} It cannot reach ${lost}. Either it is cut off, or they are down and writes fail everywhere.`,
      "outage",
    ];
  }
}
