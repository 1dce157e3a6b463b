// The generated pages of the manual.
import { compatibilityPage } from "../compatibility/page.ts";
import { openApiText } from "../openapi/document.ts";
import { clientPage } from "./client.ts";
import { commandsPage } from "./commands.ts";
import { configurationPage } from "./configuration.ts";
import { entryDefinitions } from "./entry-definitions.ts";
import { httpPage } from "./http.ts";
import { metricsPage } from "./metrics.ts";

/** The function that renders each page, by the page's path in the repository. */
export const referencePages: Record<string, () => string | Promise<string>> = {
  "src/client/entry-definitions.ts": entryDefinitions,
  "docs/reference/client.md": clientPage,
  "docs/reference/commands.md": commandsPage,
  "docs/reference/configuration.md": configurationPage,
  "docs/reference/http.md": httpPage,
  "docs/reference/metrics.md": metricsPage,
  "src/http/openapi.json": openApiText,
  "docs/compatibility.md": compatibilityPage,
};
