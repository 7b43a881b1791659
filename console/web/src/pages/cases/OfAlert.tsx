// What an alert's page shows of cases.

import { useState } from 'react';
import type { Case, CaseSubject } from '../../api/caseRows';
import { useRoute } from '../../api/queries';
import type { Alert } from '../../api/rows';
import { capitalise, entityText, plural } from '../../lib/format';
import { Link, navigate } from '../../lib/router';
import { Field, Select } from '../../ui/controls';
import { FormDialog } from '../../ui/Dialog';
import { Notices } from '../../ui/messages';
import { OptionalPanel } from '../../ui/Panel';
import { perform } from '../../ui/toast';
import { CASE_ROUTES, CaseState, caseUrl, PAGE_ROWS, subjectText } from './parts';

export function CasesOfAlert({ alert: { alert_id } }: { alert: Alert }) {
  const cases = useRoute('alert_cases', { alert_id });

  return (
    <OptionalPanel title="Cases" of={cases}>
      {(rows) =>
        rows.map((row) => (
          <p key={row.case_id} className="row wrap inset">
            <Link className="grow" to={caseUrl(row.case_id)}>
              Case {row.case_id}: {row.title}
            </Link>
            <span className="muted">{row.assignee}</span>
            <CaseState of={row} />
          </p>
        ))
      }
    </OptionalPanel>
  );
}

interface AddProps {
  alerts?: string[];
  subjects?: CaseSubject[];
  /** That of the first alert */
  entity?: string | null;
  /** Suggested for a new case */
  title?: string;
  onAdded?: () => void;
}

export function AddToCase({ alerts: alert_ids = [], subjects = [], entity, title: suggested, onAdded }: AddProps) {
  const isOne = alert_ids.length + subjects.length === 1;
  const what = isOne
    ? subjects[0]
      ? subjectText(subjects[0])
      : `alert ${alert_ids[0]}`
    : [
        subjects.length > 0 && `${subjects.length} ${subjects.length === 1 ? 'party' : 'parties'}`,
        alert_ids.length > 0 && plural(alert_ids.length, 'alert'),
      ]
        .filter(Boolean)
        .join(' and ');
  const [search, setSearch] = useState('');
  const [chosen, setChosen] = useState<Case>();
  const found = useRoute('cases', { state: 'open', search, max_rows: PAGE_ROWS }, { keep: true }).data;
  const present = useRoute('open_cases_of', { alert_ids }).data?.rows.map((row) => row.case_id) ?? [];
  // The chosen case stays a choice whatever the search finds.
  const choices = new Map([found?.rows ?? [], chosen ?? []].flat().map((row) => [row.case_id, row]));

  async function open(title: string | null) {
    const opened = await perform(
      'open_case',
      { alert_ids, subjects, title },
      CASE_ROUTES,
      (row) => `Case ${row?.case_id} is open.`,
    );

    if (opened) navigate(caseUrl(opened.case_id));
  }

  const add = ({ case_id }: Case) =>
    perform(
      'add_to_case',
      { case_id, alert_ids, subjects },
      CASE_ROUTES,
      () => `${capitalise(what)} ${isOne ? 'is' : 'are'} in case ${case_id}.`,
    );

  return (
    <FormDialog
      title={`Add ${what} to a case`}
      submit={chosen ? 'Add' : 'Open case'}
      onSubmit={(field) => (chosen ? add(chosen) : open(field('title'))).then(onAdded)}
    >
      {present.length > 0 && (
        <p>
          {isOne ? 'It is' : 'Some are'} in case {present.join(', ')} already.
        </p>
      )}
      <Notices notices={found?.notices ?? []} />
      {(search !== '' || choices.size >= PAGE_ROWS) && (
        <Field label="Find older ones" hint="By id, or by whole words of the title or entity">
          <input
            type="search"
            value={search}
            onChange={(event) => setSearch(event.target.value)}
            onKeyDown={(event) => event.key === 'Enter' && event.preventDefault()}
          />
        </Field>
      )}
      <Field label="Case">
        <Select
          value={chosen?.case_id ?? ''}
          onChange={(id) => setChosen(choices.get(id))}
          options={[['', 'A new case'], ...[...choices].map(([id, row]) => [id, `${id}: ${row.title}`] as const)]}
        />
      </Field>
      {!chosen && (
        <Field label="Title" hint={entity ? `Unresolved and new alerts of ${entityText(entity)} join it.` : undefined}>
          <input
            name="title"
            data-first
            maxLength={200}
            defaultValue={suggested?.slice(0, 200)}
            placeholder={entity ?? ''}
          />
        </Field>
      )}
    </FormDialog>
  );
}
