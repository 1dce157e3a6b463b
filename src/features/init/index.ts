// A secure datacenter in one command: `init`, invitations, and certificates that renew themselves. See DESIGN.md.
import type { Feature } from "../../http/feature.ts";
import { lazy } from "../../util/lazy.ts";
import { hadAddress, noteAddress } from "./own-address.ts";
import { SECRET_TAG } from "./secrets/variables.ts";
import { yieldingLead } from "./yield-lead.ts";

const loadServer = lazy(() => import("./attach-server.ts"));
const loadClient = lazy(() => import("./keys/client-certificate.ts"));

/** The feature. Every agent notes its own address. The rest needs the setting `tls.managed`, which `init` writes. */
export const init: Feature = {
  async attach(agent) {
    const { tls, server, secretDigest } = agent.config;
    await noteAddress(agent);
    if (server && hadAddress.has(agent)) agent.server.add(yieldingLead(agent));
    if (!tls.isManaged) return null;
    if (secretDigest !== "") agent.moreTags.set(SECRET_TAG, secretDigest);
    return server ? (await loadServer()).attachServer(agent) : (await loadClient()).keepCertificate(agent);
  },
};
