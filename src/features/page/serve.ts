// Answers the requests for the web UI's files, which are loaded on first use.
import type { UiConfig } from "../../config/config-types.ts";
import { acceptsGzip, gzipped, isLarge } from "../../http/gzip.ts";
import { type Reply, textReply } from "../../http/reply.ts";
import type { HttpRequest } from "../../http/request.ts";
import type { Platform } from "../../platform.ts";

/** Whether the web UI is enabled, and this path is part of it or redirects to it. */
export const isPagePath = ({ enabled, dir, contentPath }: UiConfig, path: string): boolean =>
  (enabled || dir !== "") && !/^\/v[13]\//.test(path) && (path === "/" || `${path}/`.startsWith(contentPath));

/** Answers a request for which `isPagePath` holds. */
export async function pageReply(
  { dir, contentPath }: UiConfig,
  platform: Platform,
  request: HttpRequest,
  path: string,
): Promise<Reply> {
  const { method } = request;
  if (method !== "GET" && method !== "HEAD")
    return textReply(405, `method ${method} not allowed`, ["Allow", "GET,HEAD"]);
  const reply =
    dir !== "" && path.startsWith(contentPath)
      ? await (await import("./custom-ui-dir.ts")).directoryFile(platform, dir, path.slice(contentPath.length))
      : await (await import("./built-in-files.ts")).pageFile(contentPath, path, request.header("if-none-match"));
  return isLarge(reply) && acceptsGzip(request) ? gzipped(reply) : reply;
}
