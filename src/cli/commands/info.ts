// `info`: the agent's statistics.
import type { CliCommand } from "../command.ts";

export const info: CliCommand = {
  name: "info",
  synopsis: "Prints agent statistics for operators",
  http: "agent",
  async run(call) {
    const { agent } = await call.client();
    const { Stats } = (await agent.self()).value;
    for (const section of Object.keys(Stats).sort()) {
      call.print(`${section}:`);
      const facts = Stats[section] ?? {};
      for (const name of Object.keys(facts).sort()) call.printRow(`\t${name} = ${facts[name]}`);
    }
    return 0;
  },
};
