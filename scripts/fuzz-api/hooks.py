# Schemathesis hooks for scripts/fuzz-api.ts.
import json
import os
import random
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
    # The coverage phase also tries other methods, whose success says nothing about this operation.
    name = f"{response.request.method} {case.path}"
    with open("replies.ndjson", "a") as replies:
        replies.write(json.dumps([name, response.status_code, text[:200]]) + "\n")
    assert text or response.status_code < 500, "A server error without a reason"
    assert not BUG.search(text), "An error that comes from a bug"


RANDOM = random.Random(0)
COMMON_PARAMETERS = {"dc", "consistent", "index", "wait", "max_stale", "cas", "filter", "peer", "node-meta"}
FIXED_NAMES = {"proxy-defaults": "global", "mesh": "mesh", "exported-services": "default"}


def graft(valid, generated):
    """Returns the valid body with one or two of the generated fields."""
    if isinstance(valid, list) and isinstance(generated, list) and valid and generated:
        return [graft(valid[0], generated[0])]
    if not isinstance(valid, dict) or not isinstance(generated, dict):
        return generated
    names = RANDOM.sample(list(generated), min(len(generated), RANDOM.randint(1, 2)))
    return {**valid, **{name: graft(valid.get(name, {}), generated[name]) for name in names}}


def make_plausible(case):
    """A wholly random request fails at its first check. This lets it reach the code behind that."""
    definition = case.operation.definition.raw
    dropped = COMMON_PARAMETERS - {each["name"] for each in definition["parameters"] if each.get("required")}
    case.query = {name: value for name, value in (case.query or {}).items() if name not in dropped}
    for name in ("at", "since", "until"):
        if case.query.pop(name, None) is not None and case.path != "/v1/watch" and RANDOM.random() < 0.3:
            case.query[name] = RANDOM.choice(["0s", "5s", "20"])
    for parameter in definition["parameters"]:
        if parameter["in"] == "path" and "example" in parameter and RANDOM.random() < 0.7:
            case.path_parameters[parameter["name"]] = parameter["example"]
    examples = definition.get("requestBody", {}).get("content", {}).get("application/json", {}).get("examples")
    if case.path == "/v1/config" and isinstance(case.body, dict):
        kind = str(case.body.get("Kind"))
        case.body = graft({"Kind": kind, "Name": FIXED_NAMES.get(kind, "web")}, case.body)
    elif examples:
        case.body = graft(RANDOM.choice(list(examples.values()))["value"], case.body)


@schemathesis.hook
def before_call(ctx, case, kwargs):
    # The coverage phase varies one value at a time, and that value must arrive.
    if case.meta.phase.name != "coverage" and RANDOM.random() < 0.7:
        make_plausible(case)
    if case.path == "/v1/watch":
        case.query = {**(case.query or {}), "once": "true"}
    # The run must not take the rights from its own token.
    if case.method != "GET" and (case.path_parameters or {}).get("token") == os.environ["OWN_ACCESSOR"]:
        case.path_parameters["token"] = "other"


@schemathesis.hook
def after_call(ctx, case, response):
    # Like Consul, the agent labels an empty raw value as JSON. OpenAPI cannot express that.
    if case.path == "/v1/kv/{key}" and "raw" in (case.query or {}) and not response.content:
        response.headers["content-type"] = ["text/plain"]
