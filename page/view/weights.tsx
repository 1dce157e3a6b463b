// Edits a service-splitter by its weights.
import { useState } from "preact/hooks";
import { type ShownConfigEntry, readEntry, saveEntry, useIsPrimary } from "../data/config.ts";
import { EditConflict } from "../data/conflict.ts";
import { canWrite } from "../data/rights.ts";
import { entryText } from "../model/config.ts";
import { type EntrySplit, splitTitle, weightsFault, withWeight } from "../model/splits.ts";
import { Ask, dialog } from "./dialog.tsx";
import { Button } from "./parts.tsx";

type Splitter = ShownConfigEntry & { Name: string; Splits: EntrySplit[] };

async function readSplitter(service: string): Promise<Splitter> {
  const entry = await readEntry<Splitter>(`service-splitter/${service}`);
  if (entry === null) throw new Error(`${service} no longer has a splitter.`);
  return entry;
}

const weightsOf = ({ Splits }: Splitter): string[] =>
  Splits.map(({ Weight = 0 }) => String(Math.round(Weight * 100) / 100));

export function WeightsButton({ service, kind }: { service: string; kind?: string }) {
  const open = async (): Promise<void> => {
    dialog.value = <Weights first={await readSplitter(service)} />;
  };
  return useIsPrimary() && canWrite("service", service) ? (
    <Button kind={kind} run={open}>
      Edit weights…
    </Button>
  ) : null;
}

function Weights({ first }: { first: Splitter }) {
  const [of, setOf] = useState(first);
  const [weights, setWeights] = useState(weightsOf(first));
  const fault = weightsFault(weights);
  const save = async (): Promise<void> => {
    if (fault) throw new Error("Nothing was written. Correct the weights first.");
    const Splits = of.Splits.map((split, at) => ({ ...split, Weight: Number(weights[at]) }));
    const base = { text: entryText(of), index: of.ModifyIndex };
    try {
      await saveEntry(`service-splitter/${of.Name}`, entryText({ ...of, Splits }), base);
    } catch (error) {
      if (!(error instanceof EditConflict)) throw error;
      const current = await readSplitter(of.Name);
      setOf(current);
      setWeights(weightsOf(current));
      throw new EditConflict(`${error.message} You now see the current weights. Edit them, and save again.`, {
        cause: error,
      });
    }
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
