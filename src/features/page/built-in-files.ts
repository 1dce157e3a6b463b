// Serves the built-in web UI (page/DESIGN.md). The agent, the Worker and `proconsul ui` load this module on the first
// request for the page. The files hold no data, so they need no token.
import type { Reply } from "../../http/reply.ts";

const POLICY =
  "default-src 'none'; script-src 'self'; style-src 'self'; connect-src 'self'; img-src 'self' data:; " +
  "base-uri 'none'; form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'";
const FOREVER = ["Cache-Control", "public, max-age=31536000, immutable"];

/** Answers a GET for `path`, which is below `root`. All views of the page get the same HTML document. */
export async function pageFile(root: string, path: string, ifNoneMatch: string | null): Promise<Reply> {
  if (!path.startsWith(root)) return toPage(root, path);
  const { built } = await import("./page-built.js");
  const name = path.slice(root.length);
  if (Object.hasOwn(built.files, name))
    return file(200, name === built.style ? "text/css" : "text/javascript", built.files[name]!, FOREVER);
  if (/^page-\w+\.\w+$/.test(name))
    return file(404, "text/plain", "This file belongs to another version. Reload the page.\n", []);
  const tag = `"${built.script}+${built.later}+${built.style}"`;
  const headers = ["Cache-Control", "no-cache", "ETag", tag];
  if (ifNoneMatch?.includes(tag)) return file(304, "text/html", null, headers);
  return file(
    200,
    "text/html",
    documentOf(root, up(name) + built.script, up(name) + built.style, built.later),
    headers,
  );
}

/** Redirects to the page. The address is relative, so that it keeps a proxy's prefix. */
const toPage = (root: string, path: string): Reply =>
  file(301, "text/plain", "Moved Permanently\n", [
    "Location",
    up(path.slice(1)) + root.slice(1),
    "Cache-Control",
    "no-cache",
  ]);

const up = (path: string): string => "../".repeat(path.split("/").length - 1) || "./";

/** `root` needs no escaping: the configuration allows only letters, digits, `-`, `_` and `/`. */
const documentOf = (root: string, script: string, style: string, later: string): string => `<!doctype html>
<html lang="en" data-root="${root}" data-later="${later}">
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<meta name="color-scheme" content="light dark">
<title>Proconsul</title>
<link rel="icon" href="data:,">
<link rel="stylesheet" href="${style}">
<script type="module" src="${script}"></script>
<body><noscript>This page needs JavaScript.</noscript></body>
</html>
`;

const file = (status: number, type: string, body: string | null, more: readonly string[]): Reply => ({
  status,
  headers: [
    ...Object.entries({
      "Content-Type": `${type}; charset=utf-8`,
      "Content-Security-Policy": POLICY,
      "Referrer-Policy": "no-referrer",
      "X-Content-Type-Options": "nosniff",
      Vary: "Accept-Encoding",
    }).flat(),
    ...more,
  ],
  body,
});
