// Takes the secrets out of a text, so that a report can be pasted anywhere.

/** A shorter one would match harmless text, and protects nothing. */
const SECRET_CHARS_MIN = 4;

/**
 * Returns a function that hides the secrets, and the user, password and query of any URL.
 * @param urls those that the user gave. Their private parts are hidden outside a URL too.
 */
export function withoutSecrets(secrets: readonly string[], urls: readonly string[]): (text: string) => string {
  const ofUrls = urls.flatMap((url) => {
    if (!URL.canParse(url)) return [];
    const { password, search } = new URL(url);
    // Both as given and as a runtime would encode them.
    return [password, search.slice(1), /:\/\/[^:/]*:([^/]*)@/.exec(url)?.[1] ?? "", /\?(.*)/.exec(url)?.[1] ?? ""];
  });
  const hidden = [...secrets, ...ofUrls].filter(({ length }) => length >= SECRET_CHARS_MIN);
  hidden.sort((a, b) => b.length - a.length);
  return (text) =>
    hidden
      .reduce((rest, secret) => rest.replaceAll(secret, "<hidden>"), text)
      .replace(/(https?:\/\/)(?:[^\s/]*@)?([^\s"?#]*)(?:[?#][^\s"]*?(?=:?(?:[\s"]|$)))?/gi, "$1$2");
}
