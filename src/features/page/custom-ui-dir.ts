// Serves the files in `ui_config.dir` in place of the built-in page.
import { getMimeType } from "hono/utils/mime";
import { type Reply, textReply } from "../../http/reply.ts";
import type { Platform } from "../../platform.ts";

/** Answers a GET for `name`, which is still percent-encoded. Unknown names get index.html, for the page to route. */
export async function directoryFile(platform: Platform, dir: string, name: string): Promise<Reply> {
  if (platform.readFile === undefined) return textReply(501, "ui_config.dir needs a runtime with a file system");
  const path = decodeURIComponent(name);
  // This covers "..", hidden files and Windows separators.
  const isAllowed = !/(?:^|\/)\.|\\/.test(path);
  for (const each of [...(isAllowed ? [path, `${path}/index.html`] : []), "index.html"]) {
    const body = await platform.readFile(`${dir}/${each}`);
    if (body === null) continue;
    const type = getMimeType(each) ?? "application/octet-stream";
    return {
      status: 200,
      headers: ["Content-Type", type, "X-Content-Type-Options", "nosniff", "Vary", "Accept-Encoding"],
      body,
    };
  }
  return textReply(404, "ui_config.dir has no such file and no index.html");
}
