// Builds the manual's site for a base path, as on GitHub Pages, and reads it in Chromium at a phone's width.
// Two runs at once would share build/site and site/node_modules.
// Runner: alone
import assert from "node:assert/strict";
import { existsSync, globSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe, test } from "node:test";
import type { Browser } from "playwright-core";
import { launchBrowser, Visitor } from "../../page/browser.ts";
import { succeed } from "../package/built-package.ts";
import { anchorsOf, captures, pages, read, root } from "./files.ts";

const SITE = "http://localhost/manual/";
const fileOf = (url: string) => url.split("#")[0].replace(SITE, "build/site/").replace(/\/$/, "/index.html");
const isServed = (url: string) => url.startsWith(SITE) && existsSync(join(root, fileOf(url)));
const manual = pages.filter((page) => /^(?:docs\/|[A-Z]+\.md)/.test(page));
const urlOf = (page: string) => SITE + page.replace(/README\.md$/, "").replace(/\.md$/, ".html");

describe("the manual's site", () => {
  let browser: Browser;
  before(async () => {
    await succeed(["npm", "run", "site", "--", "--url", SITE], root);
    browser = await launchBrowser();
  });
  after(() => browser?.close());

  /** Answers the browser from the built files, and fails if it asks for anything else. */
  async function visit(steps: (visitor: Visitor) => Promise<void>): Promise<void> {
    await using visitor = await Visitor.open(browser, "about:blank", { viewport: { width: 375, height: 700 } });
    const strays: string[] = [];
    await visitor.page.route("**", (route) => {
      const url = route.request().url();
      if (isServed(url)) return route.fulfill({ path: join(root, fileOf(url)) });
      strays.push(url);
      return route.abort();
    });
    await steps(visitor);
    assert.deepEqual(strays, []);
  }

  test("links, pictures, GitHub's anchors and the links of llms.txt all resolve", () => {
    const links = globSync("**/*.html", { cwd: join(root, "build/site") }).flatMap((path) =>
      captures(read(`build/site/${path}`), /<\w[^<>]* (?:href|src)="(?!\w+:)([^"]+)"/g).map(
        (link) => new URL(link, SITE + path).href,
      ),
    );
    const anchors = manual.flatMap((page) => anchorsOf(page).map((anchor) => `${urlOf(page)}#${anchor}`));
    const raw = captures(read("build/site/llms.txt"), /\]\((.+?)\)/g);
    for (const list of [links, anchors, raw]) assert.ok(list.length > 50);
    const hasAnchor = (url: string) => !url.includes("#") || read(fileOf(url)).includes(` id="${url.split("#")[1]}"`);
    assert.deepEqual(
      [...new Set([...links, ...anchors, ...raw])].filter((url) => !isServed(url) || !hasAnchor(url)),
      [],
    );
  });

  test("no page scrolls sideways, and braces and placeholders show as written", () =>
    visit(async ({ page }) => {
      for (const path of manual) {
        await page.goto(urlOf(path));
        assert.equal(await page.evaluate(() => document.documentElement.scrollWidth), 375, path);
        const text = await page.textContent("main");
        for (const written of captures(read(path), /(\{\{.*?\}\}|<(?!br)[\w -]+>)/g))
          assert.ok(text.includes(written), `${path}: ${written}`);
      }
    }));

  test("a result leads to the heading that has the word", () =>
    visit(async ({ page }) => {
      await page.goto(SITE);
      await page.getByRole("button", { name: "Search" }).click();
      await page.fill("#localsearch-input", "cron");
      assert.match(await page.locator("a.result").first().getAttribute("href"), /#run-a-cron-job-once$/);
    }));

  test("the search finds pages by a question, an identifier or a misspelled word, each once", () =>
    visit(async ({ page }) => {
      for (const [query, wanted] of [
        ["How do I rotate the gossip keys?", "docs/operating/encryption.md"],
        ["max_format_version", "docs/operating/upgrading.md"],
        ["how do I change the port", "docs/operating/network.md"],
        ["bind: address already in use", "docs/operating/network.md"],
        ["kuberntes", "docs/containers.md"],
        ["moved from Consul", "docs/operating/moving-from-consul.md"],
      ]) {
        await page.goto(SITE);
        await page.getByRole("button", { name: "Search" }).click();
        await page.fill("#localsearch-input", query);
        const results = page.locator("a.result");
        await results.first().waitFor();
        const found = await results.evaluateAll((all) => all.map((link) => link.href.split("#")[0]));
        assert.ok(found.slice(0, 3).includes(urlOf(wanted)), `${query}: ${found}`);
        assert.equal(new Set(found).size, found.length);
        await results.first().click();
        await page.waitForURL(`${found[0]}#*`);
        await page.evaluate(() => sessionStorage.clear());
      }
    }));
});
