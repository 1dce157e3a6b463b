// Tests drive agents of both versions with the same code. This gives 0.7.0 the internal names that have changed since.
import type { Release } from "./released.ts";

function alias(prototype: object, name: string, get: (self: Record<string, unknown>) => unknown): void {
  Object.defineProperty(prototype, name, {
    configurable: true,
    get() {
      return get(this);
    },
  });
}

/** The release, as far as tests look into it. */
export function withTodaysNames(release: Release): Release {
  alias(release.StateStore.prototype, "formatVersion", ({ level }) => level);
  return {
    ...release,
    async createAgent(options) {
      const config = { ...options.config, anchor: options.config.hubUrl };
      const running = await release.createAgent({ ...options, config });
      const { server } = running.agent.role;
      if (server !== null) alias(Object.getPrototypeOf(server), "hasRaftState", ({ isVirgin }) => !isVirgin);
      return running;
    },
  };
}
