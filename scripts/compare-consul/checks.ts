// Compares the verdicts of health checks on odd servers and targets (`test/support/odd-checks.ts`).
import { ODD_CHECKS } from "../../test/support/odd-checks.ts";
import { OddServers } from "../../test/support/odd-servers.ts";
import { oddDefinitions, verdictsOf } from "../../test/support/odd-verdicts.ts";
import { type Settings, withAgents } from "./agents.ts";

/** Prints each verdict that differs, and counts those that docs/differences.md does not list. */
export async function compareChecks({ runtime }: Settings): Promise<number> {
  const servers = new OddServers();
  try {
    const definitions = await oddDefinitions(servers);
    const [ours, theirs] = await withAgents(runtime, {}, (agents) =>
      Promise.all([verdictsOf(agents.ours.base, definitions), verdictsOf(agents.consul.base, definitions)]),
    );
    let listed = 0;
    let unlisted = 0;
    for (const { name, isLenient, beyond } of ODD_CHECKS) {
      const here = ours.get(name);
      const there = theirs.get(name);
      if (here === undefined || there === undefined || here.Status === there.Status) continue;
      const line = `${name}: ${here.Status} here, ${there.Status} in Consul`;
      if (here.Status === "passing" ? isLenient : beyond?.includes(runtime)) {
        listed++;
        console.log(`listed     ${line}`);
      } else {
        unlisted++;
        console.log(`DIFFERENT  ${line}`);
        for (const { Output } of [here, there]) console.log(`             ${JSON.stringify(Output.slice(0, 200))}`);
      }
    }
    console.log(`${definitions.size} checks, ${definitions.size - listed - unlisted} alike, ${listed} listed`);
    return unlisted;
  } finally {
    servers.close();
  }
}
