// The unit's sandbox must not take from script checks what they could do in earlier releases.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";

const unit = readFileSync(new URL("../../../systemd/proconsul.service", import.meta.url), "utf8");

/** For a unit with `User=`, these imply NoNewPrivileges (systemd.exec(5)), or hide what checks look at. */
const BREAKS_CHECKS =
  /^(?:NoNewPrivileges|DynamicUser|LockPersonality|MemoryDenyWriteExecute|SystemCall|Restrict|Private|Protect(?:Clock|Hostname|Kernel|Proc)).*/gm;

test("the systemd unit has a sandbox in which checks can still use sudo, ping, devices and /tmp", () => {
  assert.match(unit, /^ProtectSystem=full$/m);
  assert.deepEqual(unit.match(BREAKS_CHECKS), null);
  assert.doesNotMatch(
    unit,
    /^CapabilityBoundingSet=(?:[^~]|.*CAP_(?:SET[UG]ID|NET_RAW|NET_BIND_SERVICE|AUDIT_WRITE))/m,
  );
});
