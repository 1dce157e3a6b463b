// Makes VitePress read Markdown as GitHub does, and not as a Vue template.
import { slug } from "github-slugger";
import type { MarkdownOptions, MarkdownRenderer } from "vitepress";
import { pageOf, targetOf } from "./sources.ts";

/** The HTML that pages may use. Anything else in angle brackets is a placeholder or a type, and shows as written. */
const HTML = /^(?:<br ?\/?>|<img [^>]+>|<!--[^]*?-->)/;

/** The `markdown` setting of VitePress. */
export const markdown: MarkdownOptions = {
  html: false,
  attrs: { disable: true },
  anchor: { slugify: (heading) => slug(heading) },
  config: (md) => void md.disable("emoji").use(allowSomeHtml).use(escapeBraces).use(fenceIndentedCode).use(linkToPages),
};

function allowSomeHtml(md: MarkdownRenderer): void {
  md.inline.ruler.before("html_inline", "allowed_html", (state, isSilent) => {
    const html = state.src[state.pos] === "<" ? HTML.exec(state.src.slice(state.pos))?.[0] : undefined;
    if (html === undefined) return false;
    // Without "./", Vite takes a picture's path for the name of a package.
    if (!isSilent) state.push("html_inline", "", 0).content = html.replace(/ src="(?!\w+:)/, "$&./");
    state.pos += html.length;
    return true;
  });
  // A comment on a line of its own ends a table, instead of becoming its last row.
  md.block.ruler.before(
    "table",
    "comment",
    (state, line, _end, isSilent) => {
      if (!/^<!--.*-->$/.test(state.src.slice(state.bMarks[line], state.eMarks[line]))) return false;
      if (!isSilent) state.line = line + 1;
      return true;
    },
    { alt: ["paragraph", "blockquote"] },
  );
}

function escapeBraces(md: MarkdownRenderer): void {
  for (const name of ["text", "code_inline"]) {
    const render = md.renderer.rules[name]!;
    md.renderer.rules[name] = (...args) => render(...args).replaceAll("{", "&#123;");
  }
}

/** The theme styles and scrolls only fenced code. */
function fenceIndentedCode(md: MarkdownRenderer): void {
  md.core.ruler.push("fence_indented_code", ({ tokens }) => {
    for (const token of tokens) if (token.type === "code_block") token.type = "fence";
  });
}

function linkToPages(md: MarkdownRenderer): void {
  md.core.ruler.push("link_to_pages", ({ tokens, env }) => {
    for (const token of tokens.flatMap(({ children }) => children ?? [])) {
      if (token.type !== "link_open") continue;
      const link = token.attrGet("href")!;
      const target = targetOf(env.relativePath, link);
      if (target !== null) token.attrSet("href", `/${pageOf(target)}${/#.*/.exec(link)?.[0] ?? ""}`);
    }
  });
  // VitePress respells a link's anchor by its own rules, even if headings follow others. This puts ours back.
  const render = md.renderer.rules["link_open"]!;
  md.renderer.rules["link_open"] = (tokens, at, ...rest) => {
    const anchor = /#.*/.exec(tokens[at]!.attrGet("href")!)?.[0] ?? "";
    return render(tokens, at, ...rest).replace(/(?<=href="[^"#]*)#[^"]*/, () => md.utils.escapeHtml(anchor));
  };
}
