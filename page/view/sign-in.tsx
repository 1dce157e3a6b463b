// What stands in place of data that is missing, and the form that asks for a token.
import { errorMeans, LACKS_RIGHT } from "../../src/types/error-phrases.ts";
import { agent, messageOf, statusOf } from "../data/agent.ts";
import { may } from "../data/rights.ts";
import { switchToken, token } from "../data/settings.ts";
import { Button, Copy } from "./parts.tsx";

/** `isSecret` is for a Worker that has refused to say anything about itself. */
export function SignIn({ isSecret = agent.value?.Sleeps && !agent.value.ACLs }: { isSecret?: boolean }) {
  const submit = (form: HTMLFormElement): void => {
    const fields = new FormData(form);
    switchToken(String(fields.get("token")).trim(), fields.has("stay"));
  };
  return (
    <form
      class="fields"
      onSubmit={(event) => {
        event.preventDefault();
        submit(event.currentTarget);
      }}
    >
      <label>
        {isSecret ? "PROCONSUL_TOKEN" : agent.value?.Sleeps ? "Token or PROCONSUL_TOKEN" : "Token"}{" "}
        <input name="token" type="password" autocomplete="current-password" pattern="[ -~]+" required />
      </label>
      <label>
        <input name="stay" type="checkbox" /> Stay signed in
      </label>
      <button class="button primary">Sign in</button>
      {token && <Button run={() => switchToken("")}>Sign out</Button>}
    </form>
  );
}

/** The ACL rule that allows a read. */
export const readRule = (resource: string, name = ""): string =>
  `${resource} ${JSON.stringify(name)} { policy = "read" }`;
export const CATALOG_RULES = `${readRule("service_prefix")} ${readRule("node_prefix")}`;

export const Denied = ({ what, rule }: { what: string; rule: string }) => (
  <div class="empty">
    <p>
      {token
        ? `Your token is not allowed to read ${what}. It needs this in a policy:`
        : `To read ${what}, sign in with a token that has this in a policy:`}
    </p>
    <Copy text={rule} />
    <SignIn />
  </div>
);

/** Not every 403: no token helps against a blocked endpoint or a foreign origin. */
const NEEDS_TOKEN = [
  ...LACKS_RIGHT,
  "token-unknown",
  "no-such-token",
  "secret-wrong",
  "secret-unset",
  "about-token",
] as const;

/** Says why something has not loaded. */
export function Missing({ of: { error }, what, rule }: { of: { error?: unknown }; what: string; rule?: string }) {
  if (error === undefined) return <p class="dim asking">Loading from {location.host}…</p>;
  const message = messageOf(error);
  const needsToken = statusOf(error) === 403 && errorMeans(error, ...NEEDS_TOKEN);
  if (needsToken && errorMeans(error, "secret-wrong"))
    return (
      <div class="empty">
        <p>
          {token ? "That is not the Worker's secret. " : ""}Enter the secret that you set with{" "}
          <code>wrangler secret put PROCONSUL_TOKEN</code>.
        </p>
        <SignIn isSecret />
      </div>
    );
  if (needsToken && rule && agent.value?.ACLs && errorMeans(error, ...LACKS_RIGHT))
    return <Denied what={what} rule={rule} />;
  return (
    <div class="empty">
      <p>
        Cannot read {what}.{" "}
        {errorMeans(error, "token-unknown", "no-such-token")
          ? "The token is unknown. It may be mistyped, deleted or expired."
          : message}
      </p>
      {needsToken && <SignIn />}
    </div>
  );
}

/** ACLs filter lists silently, so an empty catalog may only look empty. */
export const seesServices = (): boolean => may("read", "service") !== false;
export const seesCatalog = (): boolean => seesServices() && may("read", "node") !== false;
