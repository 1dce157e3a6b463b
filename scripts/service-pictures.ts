// Like page-pictures.ts, for the views that need days of history, and for a service's routes and their clients.
//
//   node scripts/service-pictures.ts FOLDER
import { launchBrowser, Visitor } from "../test/page/browser.ts";
import { startRoutesScene } from "../test/page/routes-scene.ts";
import { ROOT_TOKEN, type Scene } from "../test/page/scene.ts";
import { startServiceScene } from "../test/page/service-scene.ts";

const [folder] = process.argv.slice(2);
if (folder === undefined) throw new Error("Usage: node scripts/service-pictures.ts FOLDER");
const [browser, scene, routes] = await Promise.all([launchBrowser(), startServiceScene(), startRoutesScene()]);

async function shoot(base: string, views: Scene["views"]): Promise<void> {
  await using visitor = await Visitor.open(browser, `${base}/ui/`);
  const { page } = visitor;
  await visitor.signIn(ROOT_TOKEN);
  for (const [name, [path, text]] of Object.entries(views)) {
    await visitor.goTo(path);
    await visitor.sees(text);
    for (const look of ["phone", "dark", "light"]) {
      await page.setViewportSize({ width: look === "phone" ? 390 : 1440, height: 844 });
      await page.emulateMedia({ colorScheme: look === "dark" ? "dark" : "light" });
      await page.screenshot({ path: `${folder}/${name}-${look}.png`, fullPage: true });
    }
  }
}

try {
  routes.client("checkout-1");
  routes.client("checkout-2").answer = "ignore";
  routes.client("billing-1").answer = "reject";
  await routes.register("api-v2-1", "critical");
  await shoot(routes.base, { routes: ["services/api", "Accepted the routes"] });
  await shoot(scene.base, scene.views);
} finally {
  await Promise.all([browser.close(), scene.stop(), routes.stop()]);
}
