// The form that registers a URL, and the code that the empty page offers.
import { URL_PARTS } from "../../src/client/discovery/instance.ts";

/** Why a URL cannot be registered like this, or null. */
export function urlFault(name: string, url: string, checkPath: string): string | null {
  if (!/^[a-z\d][\w-]*$/i.test(name)) return "Enter a name of letters, digits, “-” and “_”, such as payments.";
  if (name.toLowerCase() === "consul") return "The name consul belongs to the servers. Choose another one.";
  if (!/^https?:\/\//.test(url)) return "Enter a URL that starts with https:// or http://.";
  if (/^[^/]*\/\/[^/]*@|[?#]/.test(url)) return "Enter the URL without a user, a password, “?” or “#”.";
  if (!URL_PARTS.test(url) || !URL.canParse(url) || new URL(url).port === "0")
    return "Enter a valid URL, such as https://api.example.com/v2.";
  return /\s|:\/\//.test(checkPath) ? "Enter only the path that is checked below the URL, such as /health." : null;
}

/** The first lines of a program. `variable` is the environment variable with the token, if one is needed. */
const clientCode = (
  address: string,
  variable: string,
  datacenter: string,
): string => `import { createClient } from "proconsul/client";

const consul = createClient({
  address: ${JSON.stringify(address)},${datacenter && `\n  datacenter: ${JSON.stringify(datacenter)},`}${variable && `\n  token: process.env.${variable},`}
});
`;

/** Whole programs that register a service. */
export const registrationCode = (
  address: string,
  variable: string,
  datacenter = "",
): { url: string; process: string } => ({
  url: `${clientCode(address, variable, datacenter)}await consul.registerUrl("web", "https://example.com");\n`,
  process: `${clientCode(address, variable, datacenter)}await consul.register(
  { Name: "web", Address: "127.0.0.1", Port: 8080 },
  { startAnyway: true },
);
`,
});
