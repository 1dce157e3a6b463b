// What an agent refuses only as it starts, although its configuration is well formed. `validate` reports it too.
import { checkRegistration, sidecarId } from "../agent/local/registration.ts";
import { checkLoopbackOnly } from "../agent/keys/loopback-only.ts";
import { withSecrets } from "../config/alerts.ts";
import type { AgentConfig } from "../config/config-types.ts";
import { text } from "../util/bytes.ts";
import { quote } from "../util/quote.ts";
import { CliError } from "./cli-error.ts";
import type { CliIo } from "./io.ts";

/** Returns warnings. @throws CliError or OperationalError if the agent would not start on this machine. */
export async function checkStart(io: CliIo, config: AgentConfig): Promise<string[]> {
  const { dataDir, services, checks } = config;
  const data = await io.stat(dataDir).catch(() => "unreadable" as const);
  if (data !== null && data !== "unreadable" && !data.isDirectory)
    throw new CliError(`data_dir ${quote(dataDir)} is not a directory`);
  await checkLoopbackOnly(config, (path) => io.readFile(path).then(text, () => null));
  await checkAlertFiles(io, config);
  const ids = new Set([""]);
  const allChecks = [...checks];
  for (const { id, name, checks: own, connect } of services) {
    const sidecar = connect?.sidecarService;
    ids.add(id || name);
    if (sidecar) ids.add(sidecar.id || sidecarId(id || name));
    allChecks.push(...own, ...(sidecar?.checks ?? []));
  }
  for (const check of allChecks) {
    const refusal = (await io.checkRefusal?.(checkRegistration(check).spec)) ?? null;
    if (refusal !== null) throw new CliError(`check ${quote(check.name)}: ${refusal}`);
  }
  const orphans = checks
    .filter(({ serviceId }) => !ids.has(serviceId))
    .map(({ name, serviceId }) => `check ${quote(name)}: no file defines the service ${quote(serviceId)}`);
  // An existing data directory may hold a service that was registered over the API.
  if (data === null && orphans.length > 0) throw new CliError(orphans.join("\n"));
  return orphans.map((orphan) => `${orphan}, so the agent starts only if it is already registered`);
}

async function checkAlertFiles(io: CliIo, { alerts }: AgentConfig): Promise<void> {
  if (alerts === null) return;
  const contents = new Map<string, unknown>();
  for (const { file } of [alerts.heartbeatUrl, ...alerts.receivers.flatMap(({ url, secret }) => [url, secret])])
    if (file !== "") contents.set(file, await io.readFile(file).then(text, (error: unknown) => error));
  withSecrets(alerts, (path) => {
    const content = contents.get(path);
    if (typeof content !== "string") throw content;
    return content;
  });
}
