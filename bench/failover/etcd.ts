// Three members of etcd with default timings, on the servers' machines, so that the same fault meets both.
import { tmpdir } from "node:os";
import { join } from "node:path";
import { eventually } from "../../test/support/eventually.ts";
import type { Subprocess } from "../../test/support/subprocess.ts";
import type { Place } from "../../test/system/clusters/group.ts";
import type { Store } from "./load.ts";
import { startProgram } from "./programs.ts";

interface Status {
  leader: string;
  header: { member_id: string };
}

export class Etcd {
  readonly urls: readonly string[];
  readonly #places: readonly Place[];
  readonly #members: Subprocess[] = [];

  /** @param leader the place whose member must lead */
  static async start(places: readonly Place[], leader: number): Promise<Etcd> {
    const etcd = new Etcd(places);
    await Promise.all(places.map((_, at) => etcd.#start(at)));
    const targetID = (await etcd.#status(leader)).header.member_id;
    await etcd.#ask(await etcd.leader(), "maintenance/transfer-leadership", { targetID });
    return etcd;
  }

  private constructor(places: readonly Place[]) {
    this.#places = places;
    this.urls = places.map(({ address }) => `http://${address}:2379`);
  }

  async leader(): Promise<number> {
    const statuses = await Promise.all(this.urls.map((_, at) => this.#status(at)));
    return statuses.findIndex(({ leader, header }) => leader === header.member_id);
  }

  async stop(at: number, signal: NodeJS.Signals): Promise<void> {
    await this.#members[at]!.end(signal);
  }

  async restart(at: number): Promise<void> {
    await this.stop(at, "SIGTERM");
    await this.#start(at);
  }

  storeAt(at: number): Store {
    const read = async (key: string) =>
      (await this.#ask<{ kvs?: { version: string; lease: string }[] }>(at, "kv/range", { key: btoa(key) })).kvs?.[0];
    return {
      count: async (key) => Number((await read(key))!.version),
      holder: async (key) => (await read(key))?.lease,
    };
  }

  async #start(at: number): Promise<void> {
    const peers = this.#places.map(({ address }) => `http://${address}:2380`);
    this.#members[at] = startProgram(`etcd ${at + 1}`, [
      ...this.#places[at]!.enter,
      "etcd",
      `--name=e${at}`,
      `--data-dir=${join(tmpdir(), `etcd-${at}`)}`,
      `--initial-cluster=${peers.map((url, n) => `e${n}=${url}`).join()}`,
      ...["listen-client", "advertise-client"].map((name) => `--${name}-urls=${this.urls[at]}`),
      ...["listen-peer", "initial-advertise-peer"].map((name) => `--${name}-urls=${peers[at]}`),
    ]);
    await eventually("etcd answers", () => this.#ask(at, "kv/range", { key: btoa("a") }).then(Boolean, () => false));
  }

  #status(at: number): Promise<Status> {
    return this.#ask(at, "maintenance/status", {});
  }

  async #ask<T>(at: number, path: string, body: object): Promise<T> {
    const reply = await fetch(`${this.urls[at]}/v3/${path}`, { method: "POST", body: JSON.stringify(body) });
    if (!reply.ok) throw new Error(`${path}: ${reply.status} ${await reply.text()}`);
    return (await reply.json()) as T;
  }
}
