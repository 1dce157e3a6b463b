# Schemathesis hooks for scripts/fuzz-api.ts.
import json
import os
import re

import schemathesis

# As in Consul, many invalid requests get a 500 that says what is wrong. These texts show a bug instead.
BUG = re.compile(
    r"^Internal error|malformed command|Cannot (read|set|convert|destructure) |is not (a function|iterable)"
    r"|\[object \w+\]|Maximum call stack|Invalid (time value|array length)|URI malformed"
)


@schemathesis.check
def explained_errors(ctx, response, case):
    text = response.content.decode(errors="replace") if response.status_code >= 400 else ""
    with open("replies.ndjson", "a") as replies:
        replies.write(json.dumps([case.operation.label, response.status_code, text[:200]]) + "\n")
    assert text or response.status_code < 500, "A server error without a reason"
    assert not BUG.search(text), "An error that comes from a bug"


@schemathesis.hook
def before_call(ctx, case, kwargs):
    if case.path == "/v1/watch":
        case.query = {**(case.query or {}), "once": "true"}
    # The run must not take the rights from its own token.
    if case.method != "GET" and (case.path_parameters or {}).get("token") == os.environ["OWN_ACCESSOR"]:
        case.path_parameters["token"] = "other"
