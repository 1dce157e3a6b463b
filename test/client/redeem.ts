// A race for a key that may be used only once.
import { type ClientOptions, createClient, text } from "../../src/client/index.ts";

/** Stores a token, and lets five clients read it before any deletes it. Returns how many of them got it. */
export async function winners(options: ClientOptions, key: string): Promise<number> {
  await createClient(options).kv.put(key, "token");
  const allHaveRead = Promise.withResolvers<void>();
  let reads = 0;
  const redeem = async (): Promise<string | null> => {
    let got: string | null = null;
    await createClient(options)
      .kv.entry(key, text)
      .update(async (value) => {
        got = value;
        if (++reads === 5) allHaveRead.resolve();
        await allHaveRead.promise;
        return null;
      });
    return got;
  };
  return (await Promise.all(Array.from({ length: 5 }, redeem))).filter(Boolean).length;
}
