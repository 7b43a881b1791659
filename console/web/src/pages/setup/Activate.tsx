// Activates several shadow rules in one version of the rule set, or in one proposal.

import { useState } from 'react';
import { call } from '../../api/client';
import type { PackRule, Stream } from '../../api/rows';
import type { Configured } from '../../api/setupRows';
import { cannotPropose, useViewer } from '../../api/viewer';
import { hundredths, plural } from '../../lib/format';
import { Button } from '../../ui/controls';
import { openDialog } from '../../ui/Dialog';
import { Condition } from '../../ui/Sql';
import { toast, toastError } from '../../ui/toast';
import { ChangeDialog } from './ChangeDialog';
import { readObjects } from './document';
import { RefusalWarning } from './refusals';

interface Props {
  stream: Stream;
  /** Offers only the rules of this pack, with the figures of its backtest */
  pack?: PackRule[];
  /** Where to go afterwards */
  next?: string;
}

function Activate({ stream, pack, next, rules }: Props & { rules: Configured[] }) {
  const [chosen, setChosen] = useState<Configured[]>([]);

  return (
    <ChangeDialog
      stream={stream.stream}
      title="Activate rules"
      submit="Activate"
      changes={chosen.map(({ kind, name, options }) => ({ kind, name, expect: options, set: { status: 'active' } }))}
      problem={chosen.length === 0 ? 'Choose a rule first.' : undefined}
      done={`Activated ${plural(chosen.length, 'rule')}.`}
      next={next}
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
        {rules.map((rule) => {
          const { condition = '', points, decision } = rule.options;
          const tested = pack?.find((other) => other.rule === rule.name);
          const facts = [
            plural(points, 'point'),
            decision && `decides ${decision}`,
            tested?.alerts_per_day && `${hundredths(tested.alerts_per_day)} alerts per day`,
          ];

          return (
            <label key={rule.name} className="row">
              <input
                type="checkbox"
                checked={chosen.includes(rule)}
                onChange={(event) =>
                  setChosen(event.target.checked ? [...chosen, rule] : chosen.filter((other) => other !== rule))
                }
              />
              <span className="rule grow">
                <span>
                  <strong>{rule.name}</strong> <span className="muted">{facts.filter(Boolean).join(' · ')}</span>
                </span>
                {tested?.added && <span>{tested.description}</span>}
                <Condition stream={stream.stream} text={condition} />
              </span>
            </label>
          );
        })}
      </div>
      <RefusalWarning
        stream={stream}
        added={chosen.map(({ name, options }) => ({ points: '0', ...options, rule: name }))}
      />
    </ChangeDialog>
  );
}

export function ActivateButton(props: Props) {
  const { stream, pack } = props;

  async function open() {
    const rows = await readObjects(stream.stream);

    // A rule that its circuit breaker has stopped must not come back with “Select all”.
    const tripped = (await call('rules', { stream: stream.stream })).rows.flatMap((row) =>
      row.tripped_at ? row.rule : [],
    );
    const rules = rows.filter(
      ({ name, options }) =>
        options.status === 'shadow' && !tripped.includes(name) && (!pack || pack.some(({ rule }) => rule === name)),
    );

    if (rules.length === 0)
      toast({
        message: 'There is no shadow rule to activate.',
        hint: tripped.length > 0 ? 'Activate a tripped rule with “Tune”.' : null,
      });
    else openDialog(<Activate {...props} rules={rules} />);
  }

  return (
    <Button look={pack && 'primary'} denied={cannotPropose(useViewer())} onPress={() => open().catch(toastError)}>
      Activate rules
    </Button>
  );
}
