// Like page-pictures.ts, for the views that need days of history: availability, the past, intentions and earlier values.
//
//   node scripts/service-pictures.ts FOLDER
import { launchBrowser, Visitor } from "../test/page/browser.ts";
import { ROOT_TOKEN } from "../test/page/scene.ts";
import { startServiceScene } from "../test/page/service-scene.ts";

const [folder] = process.argv.slice(2);
if (folder === undefined) throw new Error("Usage: node scripts/service-pictures.ts FOLDER");
const [browser, scene] = await Promise.all([launchBrowser(), startServiceScene()]);
try {
  await using visitor = await Visitor.open(browser, `${scene.base}/ui/`);
  const { page } = visitor;
  await visitor.signIn(ROOT_TOKEN);
  for (const [name, [path, text]] of Object.entries(scene.views)) {
    await visitor.goTo(path);
    await visitor.sees(text);
    for (const look of ["phone", "dark", "light"]) {
      await page.setViewportSize({ width: look === "phone" ? 390 : 1440, height: 844 });
      await page.emulateMedia({ colorScheme: look === "dark" ? "dark" : "light" });
      await page.screenshot({ path: `${folder}/${name}-${look}.png`, fullPage: true });
    }
  }
} finally {
  await Promise.all([browser.close(), scene.stop()]);
}
