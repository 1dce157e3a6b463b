// Under `Expose.Checks`, each check has a port of its own on the sidecar. This remembers which. Envoys go on listening
// while the agent restarts, and while they are cut off from it. So the ports are kept in the data directory, and one
// that was in use goes to another check only as a last resort.
import type { Agent } from "../../agent/agent.ts";
import { text, utf8 } from "../../util/bytes.ts";

const BLOB = "exposed-ports.json";

/** A check, and the proxy that it goes through. */
export type ExposedCheck = readonly [proxyId: string, checkId: string];

/** The last owner of each port of the range. */
export class ExposedPorts {
  readonly #agent: Agent;
  /** By the owner as JSON. Those that were given up come in that order. */
  readonly #ports = new Map<string, number>();
  #inUse: ReadonlySet<string> = new Set();
  #loaded: Promise<void> | undefined;
  /** Resolves when all changes are written. */
  saved: Promise<void> = Promise.resolve();

  constructor(agent: Agent) {
    this.#agent = agent;
  }

  /** Reads the file, once. If it is damaged, the checks get new ports. */
  load(): Promise<void> {
    const { platform, config, log } = this.#agent;
    return (this.#loaded ??= platform.blobs
      .read(BLOB)
      .then((bytes) => {
        const owners = new Map<number, ExposedCheck>(bytes === null ? [] : JSON.parse(text(bytes)));
        for (const [port, [proxyId, checkId]] of owners)
          if (Number.isInteger(port) && port >= config.ports.exposeMin && port <= config.ports.exposeMax)
            this.#ports.set(JSON.stringify([proxyId, checkId]), port);
      })
      .catch((error: unknown) => log.warn("failed to read the ports of exposed checks", { file: BLOB, error })));
  }

  /**
   * Returns the port of each owner, or undefined if none is left.
   * @param taken the ports of services and exposed paths.
   * @param mayReturn true for an owner that is not listed, but may be soon. Nobody else gets its port.
   */
  deal(
    owners: readonly ExposedCheck[],
    taken: ReadonlySet<number>,
    mayReturn: (owner: ExposedCheck) => boolean,
  ): (number | undefined)[] {
    const ports = this.#ports;
    const keys = owners.map((owner) => JSON.stringify(owner));
    const before = this.#text();
    const wanted = new Set(keys);
    for (const [key, port] of Array.from(ports)) {
      const isInUse = this.#inUse.has(key);
      if (!isInUse && taken.has(port)) ports.delete(key);
      else if (isInUse && !wanted.has(key) && ports.delete(key)) ports.set(key, port);
    }
    const free = this.#free(taken, (key) => wanted.has(key) || mayReturn(JSON.parse(key)));
    for (const key of keys) {
      const port = ports.get(key) ?? free.next().value;
      if (port !== undefined) ports.set(key, port);
    }
    this.#inUse = wanted;
    if (this.#text() !== before) this.#save();
    return keys.map((key) => ports.get(key));
  }

  /** Yields the ports that nobody has had, and then takes away those that were given up first. */
  *#free(taken: ReadonlySet<number>, isKept: (key: string) => boolean): Generator<number, undefined> {
    const { exposeMin, exposeMax } = this.#agent.config.ports;
    const known = new Set(this.#ports.values());
    for (let port = Math.max(exposeMin, 1); port <= exposeMax; port++)
      if (!taken.has(port) && !known.has(port)) yield port;
    for (const [key, port] of Array.from(this.#ports))
      if (!taken.has(port) && !isKept(key) && this.#ports.delete(key)) yield port;
  }

  #text(): string {
    return `[${Array.from(this.#ports, ([key, port]) => `[${port},${key}]`).join()}]`;
  }

  #save(): void {
    const { platform, log } = this.#agent;
    this.saved = this.saved
      .then(() => platform.blobs.write(BLOB, utf8(this.#text())))
      .catch((error: unknown) => log.warn("failed to save the ports of exposed checks", { file: BLOB, error }));
  }
}
