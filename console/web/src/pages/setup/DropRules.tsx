// Drops several rules, and the features that only they use, in one version of the rule set or in one proposal.

import { useState } from 'react';
import type { Configured } from '../../api/setupRows';
import { cannotPropose, useViewer } from '../../api/viewer';
import { tokenize } from '../../lib/condition';
import { plural } from '../../lib/format';
import { Button } from '../../ui/controls';
import { openDialog } from '../../ui/Dialog';
import { Callout } from '../../ui/messages';
import { toastError } from '../../ui/toast';
import { Status } from '../../ui/values';
import { ChangeDialog } from './ChangeDialog';
import { readObjects, unquoted } from './document';

interface Props {
  stream: string;
  /** Offers only the rules of these names */
  only?: string[];
  onApplied?: () => void;
}

function namesIn({ options: { condition, aggregate, filter, reason } }: Configured): string[] {
  return tokenize([condition, aggregate, filter, ...(reason?.match(/\{[^}]*\}/g) ?? [])].join(' '))
    .filter(({ kind }) => kind === 'name')
    .map(({ text }) => unquoted(text));
}

/** The features that lose their last user, each before those that it uses.  The database refuses any that a model uses. */
function orphans(objects: Configured[], dropped: Configured[]): Configured[] {
  const rest = objects.filter((object) => !dropped.includes(object));
  const freed = new Set(dropped.flatMap(namesIn));
  const used = new Set(rest.flatMap(namesIn));
  const found = rest.filter(({ kind, name }) => kind === 'feature' && freed.has(name) && !used.has(name));

  return found.length === 0 ? [] : [...found, ...orphans(rest, found)];
}

function DropRules({ stream, only, onApplied, objects }: Props & { objects: Configured[] }) {
  const [chosen, setChosen] = useState<Configured[]>([]);
  const [withFeatures, setWithFeatures] = useState(false);
  const rules = objects.filter(({ kind, name }) => kind === 'rule' && (only?.includes(name) ?? true));
  const features = orphans(objects, chosen);
  const dropped = withFeatures ? [...chosen, ...features] : chosen;
  const active = chosen.filter(({ options }) => options.status === 'active').length;

  return (
    <ChangeDialog
      stream={stream}
      title="Drop rules"
      submit="Drop"
      changes={dropped.map(({ kind, name, options }) => ({ kind, name, expect: options, drop: true }))}
      problem={chosen.length === 0 ? 'Choose a rule first.' : undefined}
      done={`Dropped ${plural(chosen.length, 'rule')}.`}
      onApplied={onApplied}
    >
      <label className="row">
        <input
          type="checkbox"
          checked={chosen.length === rules.length}
          onChange={(event) => setChosen(event.target.checked ? rules : [])}
        />
        Select all ({rules.length})
      </label>
      <div className="rule-choices">
        {rules.map((rule) => (
          <label key={rule.name} className="row">
            <input
              type="checkbox"
              checked={chosen.includes(rule)}
              onChange={(event) =>
                setChosen(event.target.checked ? [...chosen, rule] : chosen.filter((other) => other !== rule))
              }
            />
            <strong className="grow">{rule.name}</strong> <Status is={rule.options.status ?? ''} />
          </label>
        ))}
      </div>
      <label className="row">
        <input type="checkbox" checked={withFeatures} onChange={(event) => setWithFeatures(event.target.checked)} />
        Also drop the features that only these rules use ({features.length})
      </label>
      {withFeatures && <p className="muted">{features.map(({ name }) => name).join(', ')}</p>}
      {active > 0 && (
        <Callout tone="warning">{plural(active, 'active rule')} will no longer raise alerts or deny rows.</Callout>
      )}
    </ChangeDialog>
  );
}

export function DropRulesButton(props: Props) {
  async function open() {
    const rows = await readObjects(props.stream);

    openDialog(<DropRules {...props} objects={rows} />);
  }

  return (
    <Button denied={cannotPropose(useViewer())} onPress={() => open().catch(toastError)}>
      Drop rules
    </Button>
  );
}
