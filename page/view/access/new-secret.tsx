// Shows the secret of a new token, once. Only this component's state holds it, so it is gone with the view.
import { useLayoutEffect, useRef, useState } from "preact/hooks";
import { newSecret } from "../../data/access.ts";
import { copy } from "../../data/notices.ts";
import { Button } from "../parts.tsx";

export function NewSecret({ id }: { id: string }) {
  const [secret, setSecret] = useState(() => (newSecret.peek()?.id === id ? newSecret.peek()!.secret : ""));
  const box = useRef<HTMLElement>(null);
  useLayoutEffect(() => {
    if (secret === "") return;
    newSecret.value = null;
    box.current?.querySelector("button")?.focus();
  }, []);
  return secret === "" ? null : (
    <section class="note" aria-label="Secret" ref={box}>
      <p>
        <b>Copy the token's secret now.</b> The web UI will not show it again.
      </p>
      <pre>{secret}</pre>
      <div class="actions">
        <Button kind="primary" run={() => copy(secret, "the secret")}>
          Copy secret
        </Button>
        <Button run={() => setSecret("")}>Hide it</Button>
      </div>
    </section>
  );
}
