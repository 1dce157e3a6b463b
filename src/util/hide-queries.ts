// Apart from secrets.ts, because a Worker's checker needs only this.

/** Hides the value of each parameter of a query, whatever its name. Punctuation after a URL stays. */
export const hideQueries = (text: string): string =>
  text.replace(
    /((?:[?&]|&amp;|\\u0026)[\w.%[\]~+-]{1,128}=)(?:[^\s&"<>]*[^\s&"'<>:;,.)\\])/g,
    (_pair, name: string) => `${name}***`,
  );
