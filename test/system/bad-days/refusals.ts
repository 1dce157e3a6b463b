// Steps for the days on which a request is refused, or a warning is logged.
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Machine } from "../../features/setup/machines.ts";
import type { Site } from "./site.ts";

/** Types a line until it prints the phrase, and returns all that it printed. */
export async function untilSays(site: Site, machine: Machine, line: string, phrase: string): Promise<string> {
  let said = "";
  await machine
    .until(`"${line}" says "${phrase}"`, async () => {
      said = await site.type(machine, `{ ${line}; } 2>&1 || true`);
      return said.includes(phrase);
    })
    .catch((error: Error) => assert.fail(`It said: ${said}\n${error.message}`));
  return said;
}

/** Types a line until it succeeds. */
export async function untilWorks(site: Site, machine: Machine, line: string): Promise<void> {
  await untilSays(site, machine, `${line} && echo it-works`, "it-works");
}

export function untilLogs(machine: Machine, phrase: string): Promise<void> {
  return machine.until(`${machine.name} logs "${phrase}"`, () => machine.log.includes(phrase));
}

/** Replaces the settings of the file that is read last. */
function writeSettings(machine: Machine, hcl: string): void {
  writeFileSync(join(machine.configDir, "zzz.hcl"), hcl);
}

export function restartWith(site: Site, machine: Machine, hcl: string): Promise<void> {
  writeSettings(machine, hcl);
  return site.restart(machine);
}

export function reloadWith(site: Site, machine: Machine, hcl: string): Promise<void> {
  writeSettings(machine, hcl);
  return untilWorks(site, machine, "proconsul reload");
}

/** A machine on the site's network that does not belong to its datacenter, and has none of its settings. */
export async function neighbour(site: Site, name: string): Promise<Machine> {
  const machine = await site.add(name);
  site.machines.delete(name);
  writeFileSync(join(machine.configDir, "site.hcl"), 'client_addr = "0.0.0.0"\n');
  return machine;
}
