// The pictures of the view Access, for page-pictures.ts.
import type { Browser } from "playwright-core";
import { startAccessScene, WEB_RULES } from "../test/page/access-scene.ts";
import { Visitor } from "../test/page/browser.ts";
import { ROOT_TOKEN, send } from "../test/page/scene.ts";

/** Takes them on a server of their own. */
export async function pictureAccess(browser: Browser, folder: string): Promise<void> {
  const { server, paths } = await startAccessScene();
  try {
    await using visitor = await Visitor.open(browser, `${server.base}/ui/dc1/acls`);
    const { page } = visitor;
    const shoot = async (name: string, text: string): Promise<void> => {
      await visitor.sees(text);
      for (const look of ["phone", "dark", "light"]) {
        await page.setViewportSize({ width: look === "phone" ? 390 : 1440, height: 844 });
        await page.emulateMedia({ colorScheme: look === "dark" ? "dark" : "light" });
        await page.screenshot({ path: `${folder}/access-${name}-${look}.png`, fullPage: look === "phone" });
      }
    };
    const open = (path: string) => page.goto(`${server.base}/ui/dc1/${path}`);
    page.on("dialog", (question) => void question.accept());
    await visitor.signIn(ROOT_TOKEN);
    await shoot("tokens", "developers");
    await open("acls/binding-rules").then(() => shoot("rules", "the service identity"));
    await open(paths.method).then(() => shoot("method", "CACert"));
    await open(`${paths.method}?edit`).then(() => shoot("method-form", "Display name"));
    await open(`${paths.rule}?edit`).then(() => shoot("rule-form", "Selector"));
    await open(`${paths.policy}?edit`);
    const rules = page.getByLabel("Rules");
    await rules.fill(`${WEB_RULES}node_prefix "" {\n  policy = "reed"\n}\n`);
    await shoot("policy-error", "Line 8");
    await rules.fill(`${WEB_RULES.replace("write", "read")}node_prefix "" {\n  policy = "read"\n}\n`);
    await shoot("policy-form", "Gains read");
    const theirs = { Name: "web-team", Description: "Owns the web shop", Rules: WEB_RULES };
    await send(server, "PUT", paths.policy.replace("acls/policies", "acl/policy"), theirs);
    await visitor.click("button", "Save policy");
    await shoot("conflict", "Merge");
    await open(`${paths.token}?edit`);
    await visitor.click("button", "Remove web-team");
    await shoot("token-form", "Loses read");
    await open(paths.role);
    await visitor.click("button", "Delete…");
    await shoot("delete", "Loses");
    await open(`${paths.own}?edit`);
    await visitor.click("button", "Remove global-management");
    await visitor.click("button", "Save token");
    await shoot("own-access", "Save anyway");
    await open("acls/tokens?edit");
    await page.getByLabel("Description").fill("nightly report");
    await page.getByLabel("Name to add").fill("web-team");
    await visitor.click("button", "Add");
    await shoot("new-token", "Gains");
    await visitor.click("button", "Create token");
    await shoot("secret", "Rules of web-team");
  } finally {
    await server.stop();
  }
}
