// The settings of VitePress. ../build.ts gathers the pages and sets the two variables.
import process from "node:process";
import { fileURLToPath } from "node:url";
import { defineConfig } from "vitepress";
import { readContents, readFile } from "../../scripts/manual/contents.ts";
import { markdown } from "../markdown.ts";
import { indexing } from "../search/indexing.ts";
import { pageOf } from "../sources.ts";

const { description, version } = JSON.parse(readFile("package.json"));
const ranking = fileURLToPath(new URL("../search/ranking.ts", import.meta.url));

export default defineConfig({
  title: "Proconsul",
  description,
  srcDir: process.env["PROCONSUL_SITE_PAGES"],
  base: process.env["PROCONSUL_SITE_BASE"],
  outDir: "../build/site",
  // Otherwise browsers ask for an icon at the top of the host, which is not ours.
  head: [["link", { rel: "icon", href: "data:," }]],
  ignoreDeadLinks: "localhostLinks",
  metaChunk: true,
  markdown,
  themeConfig: {
    nav: [
      { text: "Manual", link: "/docs/" },
      { text: version, link: "/CHANGELOG" },
    ],
    sidebar: readContents().map(({ title, entries }, at) => ({
      text: title,
      collapsed: at > 0,
      items: entries.map((entry) => ({ text: entry.title, link: `/${pageOf(entry.path).replace(/index\.md$/, "")}` })),
    })),
    outline: [2, 3],
    search: { provider: "local", options: indexing },
  },
  vite: {
    // The search index is one large file, which loads when the search opens.
    build: { chunkSizeWarningLimit: 2000 },
    plugins: [
      {
        // The search box has no setting for the order of results, so it gets our wrapper in place of MiniSearch.
        name: "rank-pages",
        enforce: "pre",
        resolveId: (name, importer) =>
          name === "minisearch" && importer?.includes("VPLocalSearchBox") ? ranking : null,
      },
    ],
  },
});
