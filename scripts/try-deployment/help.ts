// What the script says before it does anything.

/** Upper bounds for a whole run. The test compares them with what workerd counts. */
export const COSTS = { requests: 150, rowsWritten: 500, rowsRead: 1500 } as const;

const EVERY_RUN = `A whole run takes three to four minutes, and never more than ten. Measured in workerd, with an empty
datacenter, it stays below ${COSTS.requests} requests, ${COSTS.rowsWritten} rows written and ${COSTS.rowsRead} rows read. That is less than 1% of
a day of the free plan. Each wake-up also reads rows for the services and sessions that you have.

- It removes its keys, sessions and service. Their changes stay in the history and in backups.
- Watchers of the catalog see its service come and go. The service is in maintenance, so Proconsul
  sends no alert for it. Other monitoring that counts critical checks or 403s may raise one.`;
const SNAPSHOT = `
- The snapshot reads every record, at a row or more each. It brings all data and secrets into this
  process's memory, and is neither stored nor restored. To avoid that, pass --skip snapshot.`;

/** The costs and lasting effects of the steps with these names. */
export const costsOf = (steps: readonly string[]): string => EVERY_RUN + (steps.includes("snapshot") ? SNAPSHOT : "");

/** The text of `--help`. */
export const HELP: string = `Usage: npm run try:deployment -- [options]

Tries a deployed Worker from outside. Use one that has no checks and no other clients, and close its
web UI: an object that stays awake proves neither a sleep nor an alarm.

Environment:
  CONSUL_HTTP_ADDR   The Worker's URL. Plain HTTP works only on loopback. No redirect is followed.
  CONSUL_HTTP_TOKEN  Its PROCONSUL_TOKEN, or a management token. The report never shows it.
                     For wrangler dev, put PROCONSUL_TOKEN into .dev.vars.

Steps:
  strangers   Requests without a token or with a wrong one get 403, and change nothing.
  lock        A second session gets a lock only after its release.
  snapshot    A snapshot matches its checksums, and has the latest write.
  ttl-check   The alarm wakes the object, and turns a TTL check critical.
  expiry      The alarm wakes the object, and deletes an expired key.
  sleep       The object sleeps, and a stream, a blocking query, a lock and a check survive that.
  http-check  An HTTP check passes, and the alarm wakes the object for a later round. The probe of
              that round cannot be seen from outside. With CHECKER_REGIONS, this is not proven.

An alarm is proven if the object woke within five seconds of its time, while the script sent nothing.
Another client's request in just those seconds would look the same.

Options:
  --yes            Do not ask before starting.
  --only STEPS     Run only these steps, separated by commas.
  --skip STEPS     Leave these steps out.
  --sleep SECONDS  How long a step leaves the object alone, from 5 to 150. The default is 30.
  --late SECONDS   How late an alarm may be before its step fails, from 5 to 75 (the default).
  --check-url URL  What the HTTP check requests. The default is the Worker's /livez.

Exit code:
  0  Every chosen step passed.
  1  Nothing failed, but a step is not proven, or nothing was tried.
  2  A step failed, or something could not be removed.

The report goes to standard output. Ctrl-C cleans up first, unless you press it twice.

${costsOf(["snapshot", "expiry"])}`;
