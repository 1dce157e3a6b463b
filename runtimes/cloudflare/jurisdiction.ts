// Restricts objects to a jurisdiction, such as the EU. The same name leads to a different object in each jurisdiction,
// so datacenter/jurisdiction-claim.ts guards against a change of the setting.
// https://developers.cloudflare.com/durable-objects/reference/data-location/
import type { ObjectNamespace } from "./object-state.ts";

const KNOWN = ["eu", "us", "fedramp", "fedramp-high"];

/** Why the setting is invalid, or null. */
export const jurisdictionFault = ({
  PROCONSUL_JURISDICTION: name = "",
}: {
  PROCONSUL_JURISDICTION?: string;
}): string | null =>
  name === "" || KNOWN.includes(name) ? null : `PROCONSUL_JURISDICTION must be one of ${KNOWN.join(", ")}\n`;

/** The namespace whose names are those of a jurisdiction. */
export const restricted = (objects: ObjectNamespace, jurisdiction: string): ObjectNamespace => ({
  get: (id, options) => objects.get(id, options),
  idFromName(name) {
    try {
      return objects.jurisdiction!(jurisdiction as never).idFromName(name);
    } catch (error) {
      if (!/not implemented in workerd/.test(String(error))) throw error;
      // `wrangler dev` has no jurisdictions. Another name gives another object there too.
      return objects.idFromName(`${jurisdiction}/${name}`);
    }
  },
});
