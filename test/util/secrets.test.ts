// The rule for secrets in displays and dumps.
import assert from "node:assert/strict";
import { test } from "node:test";
import { isSecret, secretPaths, shownOutput, shownRecord } from "../../src/util/secrets.ts";

test("a value is a secret by its name", () => {
  for (const name of [
    "db/password",
    "secrets/pin",
    "STRIPE_API_KEY",
    "app/STRIPE_KEY",
    "dbPass",
    "x-auth-key",
    "tls/privateKey",
  ])
    for (const value of ["hush", "1234"]) assert.ok(isSecret(name, value), name);
  for (const name of ["bypass", "passing", "sort_key", "keys/a", "MaxTokenTTL"]) assert.ok(!isSecret(name, "x"), name);
});

test("a word that only describes something else makes no secret", () => {
  const others = "config/token-service/port flags/cookie-banner TOKEN_SERVICE_URL cookieBannerText llm/tokenizer";
  for (const name of `${others} mail/password-reset/subject oidc/token_endpoint`.split(" "))
    assert.ok(!isSecret(name, "x"), name);
  const secrets = "db/password/prod tokens/github api-keys/stripe secret_key_base GITHUB_TOKEN_2 token-github";
  const inOthers = "token-service/password token-service/key password_reset_token passwordResetCode tokens/service";
  for (const name of `${secrets} ${inOthers} secrets-prod/db TOKEN_SERVICE_KEY token-namespace`.split(" "))
    assert.ok(isSecret(name, "x"), name);
});

test("an empty value, a switch and an amount are no secrets", () => {
  const values = { password: "", "flags/password-reset": "true\n", "llm/maxTokens": "4096", token_ttl: "15m" };
  for (const [name, value] of Object.entries(values)) assert.ok(!isSecret(name, value), name);
  assert.ok(isSecret("users/max/password", "1234"));
});

test("a value is a secret by its text", () => {
  const secrets = [
    "postgres://app:hush@db/app",
    "https://api/?apikey=hush",
    "Server=db;Pwd=hush",
    `sk_test_${"hush".repeat(4)}`,
    "https://hooks.slack.com/services/T0/B0/hush",
    "<db><password>hush</password></db>",
    "app:hush@tcp(db:3306)/app",
    '{"db": {"password": "hush"}}',
    '{"secrets": {"db": "hush"}}',
    "db:\n  password: |\n    hush",
    'A=1\nexport CLIENT_SECRET = "hush"',
    "-----BEGIN EC PRIVATE KEY-----\nhush",
  ];
  for (const text of secrets) {
    assert.ok(isSecret("a", text), text);
    assert.doesNotMatch(JSON.stringify(shownRecord({ text })), /hush/);
  }
  for (const text of [
    "https://api/?page=2",
    '{"max_tokens": 5, "token": null}',
    "Invalid token: expired",
    "a == token",
    "task-0123456789abcdef01",
    "<password></password>",
  ])
    assert.ok(!isSecret("a", text), text);
});

test("a record loses only its secrets, and is not changed", () => {
  const record = {
    Name: "token=a",
    Rules: '{"key": {"db/password": {"policy": "deny"}}}',
    Header: { Authorization: ["hush"], Accept: ["*/*"] },
    Match: [{ Name: "x-api-key", Exact: "hush" }],
  };
  assert.deepEqual(secretPaths(record), [
    ["Header", "Authorization", 0],
    ["Match", 0, "Exact"],
  ]);
  assert.deepEqual(shownRecord(record), JSON.parse(JSON.stringify(record).replaceAll("hush", "hidden")));
  assert.equal(record.Match[0]!.Exact, "hush");
  assert.equal(shownRecord(record.Header.Accept), record.Header.Accept);
});

test("an output that an application wrote loses its query values and its secrets", () => {
  assert.equal(shownOutput('GET http://a/?k=hush: 500 {"token":"hush"}'), 'GET http://a/?k=***: 500 {"token": hidden');
});
