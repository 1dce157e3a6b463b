// Edits a service-splitter by its weights.
import { useState } from "preact/hooks";
import { type ConfigEntry, readEntry, saveEntry, useIsPrimary } from "../data/config.ts";
import { canWrite } from "../data/reads.ts";
import { entryText } from "../model/config.ts";
import { type Split, splitTitle, weightsFault, withWeight } from "../model/splits.ts";
import { Ask, dialog } from "./dialog.tsx";
import { Button } from "./parts.tsx";

type Splitter = ConfigEntry & { Name: string; Splits: Split[] };

export function WeightsButton({ service, kind }: { service: string; kind?: string }) {
  const open = async (): Promise<void> => {
    const entry = await readEntry<Splitter>(`service-splitter/${service}`);
    if (entry === null) throw new Error(`${service} no longer has a splitter.`);
    dialog.value = <Weights of={entry} />;
  };
  return useIsPrimary() && canWrite("service", service) ? (
    <Button kind={kind} run={open}>
      Edit weights…
    </Button>
  ) : null;
}

function Weights({ of }: { of: Splitter }) {
  const [weights, setWeights] = useState(of.Splits.map(({ Weight = 0 }) => String(Math.round(Weight * 100) / 100)));
  const fault = weightsFault(weights);
  const save = (): Promise<void> => {
    if (fault) throw new Error("Nothing was written. Correct the weights first.");
    const Splits = of.Splits.map((split, at) => ({ ...split, Weight: Number(weights[at]) }));
    const base = { text: entryText(of), index: of.ModifyIndex };
    return saveEntry(`service-splitter/${of.Name}`, entryText({ ...of, Splits }), base);
  };
  return (
    <Ask title={`Split the requests for ${of.Name}`} verb="Save weights" run={save}>
      {of.Splits.map((split, at) => (
        <label class="weight">
          <span>{splitTitle(split, of.Name)}</span>
          <input
            autofocus={at === 0}
            inputMode="decimal"
            value={weights[at]}
            onInput={({ currentTarget }) => setWeights(withWeight(weights, at, currentTarget.value.trim()))}
          />
          %
        </label>
      ))}
      <p class={fault ? "critical" : "dim"} aria-live="polite">
        {fault ?? "The weights add up to 100."}
      </p>
    </Ask>
  );
}
