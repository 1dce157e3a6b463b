import assert from "node:assert/strict";
import { test } from "node:test";
import { hideJoinSecrets, parseCloudEntry } from "../../src/config/cloud-join.ts";

test("auto-join values may be quoted", () => {
  const entry = String.raw` provider = k8s label_selector="a=b, c in (\"d\\\")"  namespace='x=' field_selector="" `;
  assert.deepEqual(parseCloudEntry(entry), {
    provider: "k8s",
    label_selector: 'a=b, c in ("d\\")',
    namespace: "x=",
    field_selector: "",
  });
});

const AWS = "provider=aws tag_key=a tag_value=SECRET";
for (const [entry, message] of [
  ["provider=constructor", /provider must be aws, azure/],
  ["api_token=SECRET", /provider must be/],
  [`${AWS} regoin=SECRET`, /has no key regoin; use region$/],
  [`${AWS} tag_key=b`, /tag_key is given twice/],
  [`${AWS} access_key_id=SECRET`, /access_key_id and secret_access_key must be given together/],
  [`${AWS} addr_type=SECRET`, /addr_type must be private_v4/],
  [`${AWS} ecs_family=a`, /need service=ecs/],
  [`${AWS} service=ecs addr_type=public_v4`, /only addr_type=private_v4/],
  [`${AWS} endpoint=SECRET`, /endpoint must be/],
  ["provider=gce", /needs tag_value, or label_key and label_value/],
  ["provider=azure tag_name=a tag_value=b resource_group=c vm_scale_set=d", /not both/],
  ["provider=k8s host_network=yes", /true or false/],
  ["provider=hcloud api_token=SECRET=", /character 17; put double quotes/],
  ["provider=hcloud api_token=a SECRET", /character 29/],
  ['provider=hcloud api_token="SECRET', /character 17/],
  ['provider=hcloud api_token="SECRET\\q"', /invalid escape/],
] as const)
  test(`auto-join refuses ${entry}`, () => {
    assert.match(parseCloudEntry(entry) as string, message);
    assert.doesNotMatch(parseCloudEntry(entry) as string, /SECRET/);
  });

test("auto-join secrets are redacted in every syntax", () => {
  const entry = `provider=aws secret_access_key = "a \\" b=c" session_token='d e' endpoint=http://u:p@h region=r`;
  assert.equal(
    hideJoinSecrets(entry),
    "provider=aws secret_access_key=hidden session_token=hidden endpoint=hidden region=r",
  );
});
