// Reads ~/.aws/config and ~/.aws/credentials: https://docs.aws.amazon.com/sdkref/latest/guide/file-format.html
import { join } from "node:path";
import type { CloudHost } from "./cloud-host.ts";

/** Settings by profile name. */
export type Profiles = Map<string, Map<string, string>>;

/** The name of the profile that the environment selects. */
export function profileName({ env }: CloudHost): string {
  return env["AWS_PROFILE"] || env["AWS_DEFAULT_PROFILE"] || "default";
}

/** Merges both files. The credentials file wins. */
export async function readProfiles(host: CloudHost): Promise<Profiles> {
  const read = async (variable: string, name: string): Promise<string> => {
    const path = host.env[variable];
    // A service may inherit a HOME that it cannot read. That must not hide the instance's role.
    return (await (path ? host.readFile(path) : host.readFile(join(host.home, ".aws", name)).catch(() => null))) ?? "";
  };
  const profiles: Profiles = new Map();
  addSections(profiles, await read("AWS_CONFIG_FILE", "config"), /^\[\s*(?:profile\s+|(?=default\s*\]))"?(.+?)"?\s*\]/);
  addSections(profiles, await read("AWS_SHARED_CREDENTIALS_FILE", "credentials"), /^\[\s*(.+?)\s*\]/);
  return profiles;
}

function addSections(profiles: Profiles, text: string, heading: RegExp): void {
  let section = new Map<string, string>();
  let indent = Infinity;
  for (const line of text.split(/\r?\n/)) {
    if (line.trimStart().startsWith("[")) {
      const name = heading.exec(line.trimStart())?.[1];
      section = profiles.get(name ?? "") ?? new Map();
      if (name !== undefined) profiles.set(name, section);
      indent = Infinity;
    }
    const [, space = "", key, value = ""] = /^(\s*)(\w+)\s*=(.*)$/.exec(line) ?? [];
    // A line that is indented further belongs to the setting above, such as `s3 =`.
    if (key === undefined || space.length > indent) continue;
    indent = space.length;
    section.set(key.toLowerCase(), value.replace(/\s[#;].*/, "").trim());
  }
}
