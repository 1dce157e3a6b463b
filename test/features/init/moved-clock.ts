// Preloaded into a process, this moves its wall clock by AHEAD_MS, until its working folder has a file "clock-is-set".
// TLS handshakes always use the real clock.
import { existsSync } from "node:fs";
import { setInterval } from "node:timers";

const now = Date.now;
let aheadMs = Number(process.env.AHEAD_MS);
Date.now = () => now() + aheadMs;
setInterval(() => existsSync("clock-is-set") && (aheadMs = 0), 50).unref();
