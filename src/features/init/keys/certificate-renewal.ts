// Keeps an agent's certificate valid, whoever signs it.
import type { Agent } from "../../../agent/agent.ts";
import type { Part } from "../../../agent/agent-part.ts";
import { backoffMs } from "../../../util/backoff.ts";
import { isValid } from "./agent-ca.ts";
import type { HeldCertificate } from "../init-files.ts";

/** The wall clock can jump, so it is read again this often. */
const CHECK_MS = 60_000;
const RETRY_MS = 1000;

/** A part that holds a certificate. */
export interface Renewing extends Part {
  /** Presents this certificate from now on. */
  use(certificate: HeldCertificate): void;
}

/**
 * The part that presents `first`, and replaces it with the result of `next` whenever it is due. An agent starts even if
 * that fails, because it may be up before its servers.
 * @param isOutdated `first` is due whatever its age
 */
export function renewing(
  agent: Agent,
  first: HeldCertificate,
  next: () => Promise<HeldCertificate>,
  isOutdated = false,
): Renewing {
  const { platform, timers, log, random } = agent;
  const stopping = new AbortController();
  let held = first;
  let isPresented = false;
  // An outdated certificate starts with the shortest pause.
  let failures = isOutdated ? 1 : 0;
  const use = (certificate: HeldCertificate): void => {
    platform.tls?.setCertificate(certificate.chain, certificate.key);
    held = certificate;
    isPresented = true;
  };
  const renew = async (): Promise<void> => {
    try {
      // The clock was wrong at the start, and has been set since.
      if (!isPresented && isValid(held, platform.wall())) use(held);
      if (!isDue(held, platform.wall()) && !(isOutdated && held === first)) {
        failures = 0;
        return;
      }
      const before = held;
      const renewed = await next();
      // A lock-out may have brought a newer one meanwhile.
      if (held === before) use(renewed);
      failures = 0;
      log.info("renewed the agent's certificate", { expires: new Date(held.notAfterMs).toISOString() });
    } catch (error) {
      failures++;
      if (!stopping.signal.aborted) log.warn("failed to renew the agent's certificate, will retry", { error });
    }
  };
  const run = async (): Promise<void> => {
    for (;;) {
      const pauseMs = failures === 0 ? CHECK_MS : backoffMs(failures - 1, RETRY_MS, CHECK_MS);
      await timers.sleep(pauseMs * (0.5 + random.float() / 2), stopping.signal);
      if (stopping.signal.aborted) return;
      await renew();
    }
  };
  return {
    use,
    async load() {
      // Gossip needs a valid certificate. One that is merely due does not hold up the start.
      if (isValid(held, platform.wall())) use(held);
      else await renew();
    },
    start: () => void run(),
    stop: () => stopping.abort(),
  };
}

/** True from half time, and also if the clock has gone back to before the certificate. */
const isDue = ({ notBeforeMs, notAfterMs }: HeldCertificate, nowMs: number): boolean =>
  nowMs < notBeforeMs || nowMs >= (notBeforeMs + notAfterMs) / 2;
