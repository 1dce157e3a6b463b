// The process's part of auto_config: finds the intro token, and waits for the servers before the agent starts.
import { readFileSync } from "node:fs";
import { setTimeout } from "node:timers/promises";
import type { AgentConfig } from "../../../src/config/config-types.ts";
import { fileText } from "../../../src/config/file-text.ts";
import type { ConfigSource } from "../../../src/config/merge.ts";
import { autoConfigSource } from "../../../src/features/ca/auto-config.ts";
import { configuredServers, enrolmentPauseMs } from "../../../src/features/ca/enrolment-call.ts";
import type { LogLevel, Platform } from "../../../src/platform.ts";
import { OperationalError } from "../../../src/types/error.ts";
import { cloudLookup } from "../cloud-lookup.ts";
import { readableError } from "../file-error.ts";

/** Rereads the token each time, so that an expired one can be replaced. @throws OperationalError if there is none. */
export function readIntroToken({ enrolment: { introToken, introTokenFile: path } }: AgentConfig): string {
  let token = process.env["CONSUL_INTRO_TOKEN"] || introToken;
  try {
    if (token === "" && path !== "") token = fileText(readFileSync(path)).trim();
  } catch (error) {
    const { message, cause } = readableError(path, error, true);
    throw new OperationalError("refused", `auto_config.intro_token_file: ${message}`, { cause });
  }
  if (token !== "") return token;
  throw new OperationalError(
    "refused",
    "auto_config needs a token: set intro_token, intro_token_file or CONSUL_INTRO_TOKEN",
  );
}

/** Returns the settings that the servers gave to this agent, now or at an earlier start. */
export function settingsFromServers(
  config: AgentConfig,
  { blobs, peers, report }: Pick<Platform, "blobs" | "peers" | "report">,
): Promise<ConfigSource> {
  const log = (level: LogLevel) => (message: string, fields?: Record<string, unknown>) =>
    report({ type: "log", level, module: "agent.auto_config", message, fields });
  const cloud = { now: () => performance.now(), discover: cloudLookup };
  return autoConfigSource(config, {
    blobs,
    peers,
    servers: configuredServers(config, cloud, { info: log("info"), warn: log("warn") }),
    introToken: () => readIntroToken(config),
    retry(error, failures) {
      log("error")("no server accepted the introduction, will retry", { error });
      return setTimeout(enrolmentPauseMs(failures, Math.random()));
    },
  });
}
