// The `agent` command on Node, Bun and Deno: flags, the banner, signals and the exit code.
import type { ShownBackup } from "../../src/cli/io.ts";
import type { AgentConfig } from "../../src/config/agent-config.ts";
import { type AgentFlags, agentUsage, parseAgentFlags } from "../../src/config/agent-flags.ts";
import { refusalAdvice } from "../../src/config/start-hints-and-warnings.ts";
import { SECRET_FILE_VARIABLE, SECRET_VARIABLE } from "../../src/features/init/secrets/variables.ts";
import { MemoryBlobs } from "../../src/host/memory-store.ts";
import type { RunningAgent } from "../../src/index.ts";
import { OperationalError, refused } from "../../src/types/error.ts";
import { sendReady, sendStatus, takeNotifySocket } from "../systemd-message.ts";
import { blameRuntime } from "../unsupported-runtime.ts";
import { AgentInstance, type Runtime } from "./agent-instance.ts";
import { banner } from "../../src/cli/banner.ts";
import { interfaceAddresses, readConfig } from "./config/files.ts";
import { earlyCollector } from "./host/collect-early.ts";
import { collectWhenShort } from "./host/collect-when-short.ts";
import { whenShellEnds } from "./host/waiting-shell.ts";
import { heapWatch, residentUse, residentWatch } from "./host/heap-watch.ts";
import { tuneCollector } from "./host/tune-collector.ts";
import { whileWorking } from "./host/while-working.ts";
import { consulsDataFault, devRegistrations, imageDataDir } from "./config/image-data-dir.ts";
import { imageWarnings, withLocalConfig } from "./config/image-variables.ts";
import { type SecuredStart, securedStart, takeCredentials } from "./config/invited-start.ts";
import { LateCluster, mayStartAfresh } from "../../src/cli/late-cluster.ts";
import { print, printError, takeOverOutput } from "./telemetry/log-output.ts";
import { selfCommand } from "./cli/self-command.ts";
import { IGNORES_LATE_V8_FLAGS, LACKS_V8_HEAP } from "./workarounds.ts";

/** The garbage collector is tuned this long after the start. */
const TUNE_AFTER_MS = 1000;

/** Runs the `agent` command until it ends, and returns the exit code. */
export async function runAgent(args: readonly string[], runtime: Runtime, backup?: ShownBackup): Promise<number> {
  const backupStore = backup?.store;
  const parsed = parseAgentFlags(args);
  if ("error" in parsed) {
    if (parsed.help) console.log(agentUsage("proconsul"));
    else console.error(`${parsed.error}\n\n${agentUsage("proconsul")}`);
    return parsed.help ? 0 : 1;
  }
  const given = backupStore === undefined ? withLocalConfig(parsed, process.env) : parsed;
  const dataDir = backupStore === undefined ? imageDataDir(given, process.env, readConfig) : null;
  if (dataDir !== null) return runAgent([`-data-dir=${dataDir}`, ...args], runtime);
  const notifySocket = takeNotifySocket();
  // `backup open` is a command with output of its own.
  if (backupStore === undefined) takeOverOutput();
  const configured = await configure(given, backupStore !== undefined);
  if (configured === null) return 1;
  const { flags, sources, ...read } = configured;
  const { promise: ended, resolve: end } = Promise.withResolvers<number>();
  const starting = (config: AgentConfig, advice: string | null): void => {
    if (backupStore === undefined) print(`==> Starting Proconsul agent...\n${banner(config, runtime.name)}\n`);
    if (advice !== null) print(`==> ${advice}\n`);
  };
  const isAlone = backupStore !== undefined;
  let instance: AgentInstance | undefined;
  let stopHandling: (() => void) | undefined;
  try {
    const tool = selfCommand();
    const warn = (message: string): void =>
      instance?.sink.report({ type: "log", level: "warn", module: "agent", message });
    const late = !isAlone && mayStartAfresh(read.config) ? new LateCluster() : null;
    const noteRequest = late?.noteRequest;
    const reloaded = (fault: string | null): void =>
      sendStatus(notifySocket, fault === null ? "" : `Reload failed: ${fault}`);
    const options = {
      ...configured,
      runtime,
      isAlone,
      tool,
      backupStore,
      starting,
      noteRequest,
      reloaded,
      stopped: end,
    };
    instance = new AgentInstance(options);
    // Watch the memory during startup too. Bun's heap has no limit of its own.
    const checks = [residentWatch(warn, residentUse, read.config.server)];
    if (!LACKS_V8_HEAP) checks.push(heapWatch(warn));
    if (!collectWhenShort() && LACKS_V8_HEAP) checks.push(earlyCollector(read.config.server));
    whileWorking(() => checks.forEach((check) => check()));
    const kept = isAlone ? undefined : await devRegistrations(read.config, process.env, warn);
    const registrations = kept ?? (late === null ? undefined : new MemoryBlobs());
    let running = await instance.start(registrations);
    backup?.started((request) => running.fetch(request));
    if (!isAlone) for (const warning of imageWarnings(flags, process.env)) running.agent.log.warn(warning);
    if (!IGNORES_LATE_V8_FLAGS) setTimeout(tuneCollector, TUNE_AFTER_MS, read.config.server).unref();
    stopHandling = handleSignals(instance, running, end);
    // ../package/load-script.ts saves the compiled code now. V8 would reject code saved after a change of its flags.
    (process as NodeJS.EventEmitter).emit("proconsul:started");
    const mute = sendReady(notifySocket);
    if (mute !== null)
      running.agent.log.warn(
        `cannot notify systemd, which will stop this agent: set Type=exec in the [Service] section of its unit`,
        { error: mute },
      );
    while ((await Promise.race([ended, late?.appears(running.agent)])) === true) {
      const release = holdSignals();
      stopHandling();
      // This store is discarded, so it must take no more writes.
      instance.isHurried = true;
      await instance.close();
      // The files may have been reloaded since the first start.
      const again = readConfig(flags, sources);
      instance = new AgentInstance({ ...options, ...("errors" in again ? {} : again) });
      running = await instance.start(registrations);
      stopHandling = handleSignals(instance, running, end);
      release();
    }
    const exitCode = await ended;
    // Signals are still handled, so a second one ends this wait.
    await instance.drain();
    return exitCode;
  } catch (error) {
    const why = error instanceof OperationalError ? error.message : (blameRuntime(error) ?? (error as Error).stack);
    printError(`==> Error starting agent: ${why ?? error}`);
    return 1;
  } finally {
    stopHandling?.();
    await instance?.close();
  }
}

/** Reads the configuration, after setting the machine up if that is asked for. Prints why it returns null. */
async function configure(
  flags: AgentFlags,
  showsBackup: boolean,
): Promise<(SecuredStart & { config: AgentConfig; warnings: string[] }) | null> {
  const credentials = takeCredentials();
  const [variable] = credentials.keys();
  const read = (start: SecuredStart) => {
    const result = readConfig(start.flags, start.sources);
    if (!("errors" in result)) return { ...start, ...result };
    for (const error of result.errors) printError(`==> ${error}`);
    for (const line of refusalAdvice(result, flags, interfaceAddresses(), variable)) printError(`    ${line}`);
    return null;
  };
  // The secret is not read yet, but it already allows `bootstrap_expect` beside the files of `init`.
  const hasSecret = credentials.has(SECRET_VARIABLE) || credentials.has(SECRET_FILE_VARIABLE);
  const first = read({ flags: hasSecret ? { ...flags, secretDigest: "unread" } : flags, sources: [] });
  // `backup open` may run in a container that has a variable, and only shows an archive.
  if (first === null || showsBackup) return first;
  try {
    const fault = consulsDataFault(first.config.dataDir, process.env);
    if (fault !== null) throw refused(fault);
    const start = await securedStart(first.config, first.flags, credentials);
    return start === null ? first : read(start);
  } catch (error) {
    printError(`==> ${(error as Error).message}`);
    return null;
  }
}

/** Keeps the signals that come between two runs. The returned function passes them to the second run's handlers. */
function holdSignals(): () => void {
  const caught: NodeJS.Signals[] = [];
  const holders = (["SIGINT", "SIGTERM", "SIGHUP"] as const).map((signal) => ({
    signal,
    hold: (): void => void caught.push(signal),
  }));
  for (const { signal, hold } of holders) process.on(signal, hold);
  return () => {
    for (const { signal, hold } of holders) process.off(signal, hold);
    for (const signal of caught) process.emit(signal, signal);
  };
}

/** Handles signals as Consul does. Returns a function that removes the handlers. */
function handleSignals(instance: AgentInstance, running: RunningAgent, end: (code: number) => void): () => void {
  const { log } = running.agent;
  // Consul exits with 1 if the node did not leave the cluster. A development agent exits with 0, because nobody waits
  // for it to return.
  const didNotLeave = (): void => end(instance.config.dev ? 0 : 1);
  let ending = false;
  const stop = (signal: string, leave: boolean): void => {
    log.info("Caught", { signal });
    if (ending) {
      instance.isHurried = true;
      didNotLeave();
      return;
    }
    ending = true;
    // It has left on request.
    if (instance.isDraining) return;
    void shutDown(leave);
  };
  const shutDown = async (leave: boolean): Promise<void> => {
    if (!leave || !(await running.agent.local.tokens.mayLeave()))
      return running.handOver().then(didNotLeave, didNotLeave);
    log.info("Gracefully shutting down agent...");
    return running.leave().then(
      () => end(0),
      () => end(1),
    );
  };
  const interrupt = (): void => stop("interrupt", !instance.config.skipLeaveOnInterrupt);
  const terminate = (): void => stop("terminated", instance.config.leaveOnTerminate);
  const hangUp = (): void => {
    log.info("Caught", { signal: "hangup" });
    instance.tryReload();
  };
  process.on("SIGINT", interrupt).on("SIGTERM", terminate).on("SIGHUP", hangUp);
  const stopLooking = whenShellEnds(terminate);
  return () => {
    stopLooking();
    process.off("SIGINT", interrupt).off("SIGTERM", terminate).off("SIGHUP", hangUp);
  };
}
