// Measures the web page in Chromium against its budget. Times are CPU time of the page's main thread, which depends
// less on other load than elapsed time does. Each figure is a median.
//
//   node bench/page.ts
import { loadavg } from "node:os";
import type { CDPSession, Page } from "playwright-core";
import { launchBrowser } from "../test/page/browser.ts";
import { fillCatalog, send, startPageAgent } from "../test/page/scene.ts";

const LOADS = 5;
const samples = new Map<string, number[]>();
const note = (name: string, value: number): unknown => samples.set(name, [...(samples.get(name) ?? []), value]);

async function metric(session: CDPSession, wanted: string): Promise<number> {
  const { metrics } = await session.send("Performance.getMetrics");
  return metrics.find(({ name }) => name === wanted)?.value ?? NaN;
}

/** Waits for a condition and the next paint. Playwright's own waiting would add to the main thread's time. */
const painted = (session: CDPSession, condition = "true"): Promise<unknown> =>
  session.send("Runtime.evaluate", {
    awaitPromise: true,
    expression: `new Promise(function wait(done) { ${condition} ? requestAnimationFrame(() => setTimeout(done)) : setTimeout(wait, 40, done); })`,
  });

async function measure(page: Page, agent: { base: string }, label: string, path: string): Promise<void> {
  const session = await page.context().newCDPSession(page);
  await session.send("Performance.enable", { timeDomain: "threadTicks" });
  await session.send("Network.enable");
  let dataBytes = 0;
  const requests = new Set<string>();
  session.on(
    "Network.requestWillBeSent",
    ({ requestId, request }) => request.url.includes("/v1/watch") && requests.add(requestId),
  );
  session.on(
    "Network.dataReceived",
    ({ requestId, dataLength }) => requests.has(requestId) && (dataBytes += dataLength),
  );
  const busyMs = async (): Promise<number> => 1000 * (await metric(session, "TaskDuration"));
  const timed = async (name: string, act: () => Promise<unknown>, condition?: string): Promise<void> => {
    const before = await busyMs();
    await act();
    await painted(session, condition);
    note(`${label}: ${name}, ms`, (await busyMs()) - before);
  };

  await page.goto(`${agent.base}/ui/dc1/${path}`);
  await painted(session, "document.querySelector('td') && document.querySelector('.foot')");
  note(`${label}: load, ms`, await busyMs());
  const stateBytes = await page.evaluate(() =>
    (performance.getEntriesByType("resource") as PerformanceResourceTiming[])
      .filter(({ name }) => name.includes("/v1/"))
      .reduce((sum, entry) => sum + entry.encodedBodySize, 0),
  );
  note(`${label}: data, KiB`, stateBytes / 1024);
  const [elapsedMs = 0, paintMs = 0, fileBytes = 0] = await page.evaluate(() => [
    performance.now(),
    performance.getEntriesByType("paint")[0]?.startTime ?? NaN,
    (performance.getEntries() as PerformanceResourceTiming[])
      .filter(({ name }) => name.includes("/ui/") && !name.includes("/v1/"))
      .reduce((sum, entry) => sum + entry.encodedBodySize, 0),
  ]);
  note("the page's files, KiB", fileBytes / 1024);
  note(`${label}: first paint, elapsed ms`, paintMs);
  note(`${label}: content, elapsed ms`, elapsedMs);
  await session.send("HeapProfiler.collectGarbage");
  note(`${label}: heap, MB`, (await metric(session, "JSHeapUsedSize")) / 1e6);

  for (const Status of ["critical", "passing", "critical", "passing"]) {
    const Check = { CheckID: "service-0-10", Name: "HTTP", ServiceID: "service-0-10", Status };
    const change = () => send(agent, "PUT", "catalog/register", { Node: "app-20", SkipNodeUpdate: true, Check });
    dataBytes = 0;
    await timed("one check changes", change, `document.title.startsWith("▲") === ${Status === "critical"}`);
    note(`${label}: one check changes, KiB`, dataBytes / 1024);
  }
  await page.focus("#filter");
  for (const key of [..."0-12", ...Array<string>(4).fill("Backspace")])
    await timed("a key in the filter", () => page.keyboard.press(key));
}

const browser = await launchBrowser();
const cases = [
  ["Now, 80 services of 11", 80, 11, "now"],
  ["Now, 250 services of 20", 250, 20, "now"],
  ["one service of 5,000", 1, 5000, "services/service-0"],
] as const;
for (const [label, services, instances, path] of cases) {
  const agent = await startPageAgent();
  await fillCatalog(
    agent,
    Object.fromEntries(Array.from({ length: services }, (_, at) => [`service-${at}`, instances])),
    Math.ceil((services * instances) / 15),
  );
  for (let load = 0; load < LOADS; load++) {
    await using page = await browser.newPage({ viewport: { width: 1440, height: 900 }, reducedMotion: "reduce" });
    await measure(page, agent, label, path);
  }
  await agent.stop();
}
console.log(`Chromium ${browser.version()}, load average ${loadavg()[0]}`);
await browser.close();
for (const [name, values] of samples) {
  const median = values.sort((a, b) => a - b)[values.length >> 1];
  console.log(median?.toFixed(1).padStart(8), name);
}
