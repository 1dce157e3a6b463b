// Chromium for the page's tests and measurements. It is found on PATH, or named by CHROMIUM.
import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { delimiter, join } from "node:path";
import axe from "axe-core";
import { type Browser, type BrowserContextOptions, chromium, type Locator, type Page } from "playwright-core";
import { eventually, WAIT_MS_MAX } from "../support/eventually.ts";

export function launchBrowser(): Promise<Browser> {
  const onPath = (process.env.PATH ?? "").split(delimiter).map((dir) => join(dir, "chromium"));
  const executablePath = process.env.CHROMIUM ?? onPath.find((path) => existsSync(path));
  assert.ok(executablePath, "Install chromium, or set CHROMIUM to its path");
  return chromium.launch({
    executablePath,
    args: [
      "--disable-gpu",
      "--disable-quic",
      "--disable-background-networking",
      "--disable-component-update",
      "--disable-sync",
    ],
  });
}

/** One person with one tab. Closing it fails if the page threw or broke the security policy. */
export class Visitor {
  readonly page: Page;
  clicks = 0;
  readonly #faults: string[] = [];

  private constructor(page: Page) {
    this.page = page;
    page.setDefaultTimeout(Number(process.env.PAGE_TIMEOUT_MS ?? WAIT_MS_MAX));
    page.on("pageerror", (error) => this.#faults.push(`${error.stack}`));
    page.on("console", (message) => {
      // Chromium also logs every 403 and 404.
      if (message.type() === "error" && !message.text().startsWith("Failed to load resource"))
        this.#faults.push(message.text());
    });
  }

  static async open(browser: Browser, url: string, options: BrowserContextOptions = {}): Promise<Visitor> {
    const visitor = new Visitor(
      await browser.newPage({
        viewport: { width: 1440, height: 900 },
        reducedMotion: "reduce",
        permissions: ["clipboard-read"],
        ...options,
      }),
    );
    await visitor.page.goto(url);
    return visitor;
  }

  /** Waits for a text. A failure shows what the page says instead. */
  async sees(text: string | RegExp, within = "body"): Promise<void> {
    await this.page
      .locator(within)
      .filter({ hasText: text, visible: true })
      .first()
      .waitFor()
      .catch(() => this.#fail(`no ${text} in ${within}`));
  }

  async #fail(what: string): Promise<never> {
    throw new Error(
      `${what} at ${this.page.url()}:\n${(await this.page.innerText("main")).replaceAll(/\s+/g, " ").slice(0, 1500)}`,
    );
  }

  async click(
    role: "button" | "link" | "option",
    name: string | RegExp,
    within: Page | Locator = this.page,
  ): Promise<void> {
    this.clicks++;
    await within
      .getByRole(role, { name, exact: true })
      .first()
      .click()
      .catch(() => this.#fail(`no ${role} ${name}`));
    // A pointer that rests in a list would hold its rows in place.
    await this.page.mouse.move(0, 0);
  }

  /** Opens a view without loading the page again, as the Back button does. */
  async goTo(path: string): Promise<void> {
    await this.page.evaluate((to) => {
      history.pushState(null, "", `/ui/dc1/${to}`);
      dispatchEvent(new PopStateEvent("popstate"));
    }, path);
  }

  async signIn(token: string): Promise<void> {
    // One step, because a form may be replaced while the view is still loading.
    const submit = (text: string): boolean => {
      const field = document.querySelector<HTMLInputElement>("input[type=password]");
      if (field !== null) Object.assign(field, { value: text }).form?.requestSubmit();
      return field !== null;
    };
    await Promise.all([
      this.page.waitForEvent("load"),
      eventually("a field for the token", () => this.page.evaluate(submit, token).catch(() => true)),
    ]);
  }

  clipboard(): Promise<string> {
    return this.page.evaluate(() => navigator.clipboard.readText());
  }

  /** Takes pictures, wide and on a phone, light and dark, if PAGE_PICTURES names a folder for them. */
  async picture(name: string): Promise<void> {
    const folder = process.env.PAGE_PICTURES;
    if (folder === undefined) return;
    for (const width of [390, 1440]) {
      await this.page.setViewportSize({ width, height: 900 });
      for (const colorScheme of ["dark", "light"] as const) {
        await this.page.emulateMedia({ colorScheme });
        await this.page.screenshot({
          path: `${folder}/${name}-${width === 390 ? "phone" : "wide"}-${colorScheme}.png`,
        });
      }
    }
  }

  /** Runs axe for WCAG 2.2 AA in both colour schemes. Only rules about colour can differ in the second. */
  async checkAccessibility(): Promise<void> {
    if (!(await this.page.evaluate("'axe' in window"))) await this.page.evaluate(axe.source);
    const runs = [
      ["dark", ["color-contrast", "link-in-text-block"]],
      ["light", ["wcag2a", "wcag2aa", "wcag21a", "wcag21aa", "wcag22aa", "best-practice"]],
    ] as const;
    for (const [colorScheme, runOnly] of runs) {
      await this.page.emulateMedia({ colorScheme });
      const options = JSON.stringify({ runOnly, resultTypes: ["violations"], preload: false });
      const found = await this.page.evaluate<axe.Result[]>(`axe.run(${options}).then((all) => all.violations)`);
      assert.deepEqual(
        found.map(({ id, nodes }) => `${colorScheme} ${id}: ${nodes[0]?.html} ${nodes[0]?.failureSummary}`),
        [],
      );
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.page.close();
    assert.deepEqual(this.#faults, []);
  }
}
