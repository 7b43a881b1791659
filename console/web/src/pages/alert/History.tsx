import { useRef } from 'react';
import type { Result } from '../../api/client';
import { ALERT_ROUTES, type Query, refresh } from '../../api/queries';
import type { Alert, Change, Route } from '../../api/rows';
import { useViewer } from '../../api/viewer';
import { outcomesOf, plural } from '../../lib/format';
import { useHotkey } from '../../lib/hooks';
import { Button } from '../../ui/controls';
import { Panel } from '../../ui/Panel';
import { toast, toastError, write } from '../../ui/toast';
import { Time } from '../../ui/values';
import { type Note, NoteField } from './note';

const ON_MANY: Record<string, string> = {
  cleared: 'cleared',
  uncleared: 'withdrew the clearances of',
  noted: 'asked to clear',
};

/** A change, or several that one act has made to clearances */
type Act = Change & { times: number };

/** The history has a line for each hit, which ends with the reason.  Joins the lines that share author and reason. */
function joinClearances(changes: Change[]): Act[] {
  const acts: Act[] = [];
  const keyOf = ({ action, changed_by, note }: Change) =>
    (action.endsWith('cleared') || note?.startsWith('To be cleared after approval: ')) &&
    JSON.stringify([action, changed_by, note?.split(': ').at(-1)]);

  for (const change of changes) {
    const last = acts.at(-1);

    if (last && keyOf(last) && keyOf(last) === keyOf(change)) last.times++;
    else acts.push({ ...change, times: 1 });
  }
  return acts;
}

function describeAct(alert: Alert, act: Act): string {
  const { action, assignee, outcome, old_score, new_score, changed_by, event_key, times } = act;

  if (times > 1) return `${ON_MANY[action]} ${plural(times, 'hit')}, the first of them`;
  if (action === 'approved' || action === 'denied')
    return changed_by ? `${action} payment ${event_key}` : `Payment ${event_key} was ${action} at its deadline`;
  if (action === 'withdrawn') return `Payment ${event_key} lost its approval`;
  if (action === 'raised') return Number(new_score) === 0 ? 'Raised' : `Raised with score ${new_score}`;
  if (action === 'escalated' && old_score === new_score) return 'Escalated';
  if (action === 'escalated') return `Escalated from ${old_score} to ${new_score}`;
  if (action === 'assigned') return assignee === changed_by ? 'took it' : `assigned it to ${assignee}`;
  if (action === 'resolved' && !changed_by) return 'Resolved by itself';
  if (action === 'resolved' && outcome) return `resolved it as ${outcomesOf(alert)[outcome].toLowerCase()}`;
  if (action === 'cleared') return 'cleared a hit';
  if (action === 'uncleared') return 'withdrew a clearance';
  return action === 'noted' ? 'noted' : `${action} it`;
}

export function History({ alert, source, note }: { alert: Alert; source: Query; note: Note }) {
  const save = (text: string) => write('add_note', { alert_id: alert.alert_id, note: text });
  const describe = (act: Act) => describeAct(alert, act);
  const changes = joinClearances(alert.history ?? []);

  return <HistoryPanel affected={ALERT_ROUTES} {...{ changes, describe, source, note, save }} />;
}

type Entry = Pick<Change, 'changed_at' | 'changed_by' | 'note'>;

interface Props<C> {
  changes: C[];
  describe: (change: C) => string;
  source: Query;
  note: Note;
  save: (text: string) => Promise<Result<unknown>>;
  /** The routes that show a saved note */
  affected: Route[];
}

/** The history of an alert or a case, with the field for a new note. */
export function HistoryPanel<C extends Entry>({ changes, describe, source, note, save, affected }: Props<C>) {
  const { analyst } = useViewer();
  const input = useRef<HTMLTextAreaElement>(null);
  const adding = useRef(false);

  // The field keeps the focus, or the next sentence would be taken for keys.
  async function addNote() {
    if (adding.current || !note.text.trim()) return;
    adding.current = true;
    try {
      const { notices, sql } = await save(note.text.trim());

      note.sent();
      toast({ message: 'The note is added.', notices, sql });
    } catch (error) {
      toastError(error);
    }
    adding.current = false;
    await refresh(affected);
  }

  useHotkey('c', () => input.current?.focus());
  return (
    <Panel title="History" sql={[source]}>
      <ol className="history" hidden={changes.length === 0}>
        {changes.map((change, index) => (
          <li key={index}>
            <p className="line">
              <span className="grow">
                {change.changed_by && <strong>{change.changed_by} </strong>}
                {describe(change)}
              </span>
              <span className="muted">
                <Time at={change.changed_at} seconds />
              </span>
            </p>
            {change.note && <blockquote>{change.note}</blockquote>}
          </li>
        ))}
      </ol>
      {analyst && (
        <form
          className="row inset"
          onSubmit={(event) => {
            event.preventDefault();
            void addNote();
          }}
        >
          <NoteField
            ref={input}
            className="grow"
            aria-label="Note"
            placeholder="Write a note; Shift+Enter begins a new line"
            value={note.text}
            onChange={(event) => note.set(event.target.value)}
          />
          <Button type="submit">Add</Button>
        </form>
      )}
    </Panel>
  );
}
