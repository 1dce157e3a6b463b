// The certificate authority, service certificates, auto_encrypt and auto_config. See DESIGN.md.
import type { Feature } from "../../http/feature.ts";
import { OperationalError } from "../../types/error.ts";
import { lazy } from "../../util/lazy.ts";
import { ClientCertificate } from "./client-certificate.ts";
import { leafCaches } from "./parts.ts";
import { ServiceCertificates } from "./service-certificates.ts";

/** The options of `createAgent` that this feature reads. */
export interface CaOptions {
  /** Reads the intro token. A runtime sets it if it has added the settings from auto_config to `config`. */
  introToken?(): string;
}

const loadServer = lazy(() => import("./server.ts"));

/** The feature. */
export const ca: Feature<CaOptions> = {
  validate: async (config) => (config.server ? (await loadServer()).checkAuthorization(config) : undefined),
  async attach(agent, { introToken }) {
    const { config, platform, network } = agent;
    if (config.enrolment.mode === "auto_config" && introToken === undefined)
      throw new OperationalError("unsupported", "auto_config.enabled: only `proconsul agent` can fetch its settings");
    leafCaches.set(agent, new ServiceCertificates(agent));
    if (config.server) return (await loadServer()).attachAuthority(agent);
    const { tls } = platform;
    if (config.enrolment.mode === null || tls === undefined) return null;
    const own = new ClientCertificate({ agent, tls, client: network.client, introToken: () => introToken?.() ?? "" });
    return {
      // Gossip may need the certificate.
      load: async () => void (config.tls.enrols && (await own.load())),
      start: () => own.start(),
      stop: () => own.stop(),
    };
  },
};
