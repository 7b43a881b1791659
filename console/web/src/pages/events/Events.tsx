// All events of a stream, stored and refused.

import { refresh, useRoute } from '../../api/queries';
import type { Stream } from '../../api/rows';
import { setParams, useParams } from '../../lib/router';
import { Button, Field, Select } from '../../ui/controls';
import { TextFilter, TimeFilter } from '../../ui/filters';
import { Page, StreamSelect, WithStream } from '../../ui/Page';
import { EventList } from './EventList';
import { FATES } from './values';

const DECISIONS = [
  ['', 'Any'],
  ['deny', 'Deny, or not stored'],
  ['review', 'Review'],
  ['challenge', 'Challenge'],
  ['approve', 'Approve'],
] as const;

/** The URL can have a value that is not on offer, such as a rule that was dropped. */
const including = (names: string[], chosen = '') => [...new Set([...names, chosen])].filter(Boolean);

function Events({ stream }: { stream: Stream }) {
  const {
    column = stream.entity?.[0] ?? stream.entity_columns[0],
    value,
    key,
    fate,
    decision,
    rule,
    since,
    until,
  } = useParams();
  const rules = useRoute('rules', { stream: stream.stream }).data?.rows.map((row) => row.rule) ?? [];
  const filters = { entity_column: value && column, value, event_key: key, fate, decision, rule, since, until };

  return (
    <Page
      title="Payments"
      about="The stored and refused events of a stream, and what became of them. Click a time to see why."
      tools={
        <>
          <StreamSelect value={stream.stream} />
          <Button onPress={() => refresh(['find_events'])}>Refresh</Button>
        </>
      }
    >
      <div className="filters" role="search">
        {column && (
          <>
            <Field label="Entity">
              <Select
                value={column}
                options={including(stream.entity_columns, column)}
                onChange={(name) => setParams({ column: name, value: null })}
              />
            </Field>
            <TextFilter label="Value" name="value" />
          </>
        )}
        {key && <TextFilter label="Event key" name="key" />}
        <Field label="Fate">
          <Select
            value={fate ?? ''}
            options={[['', 'Any'], ...Object.entries(FATES).map(([key, [name]]) => [key, name] as const)]}
            onChange={(name) => setParams({ fate: name })}
          />
        </Field>
        <Field label="Decision">
          <Select value={decision ?? ''} options={DECISIONS} onChange={(name) => setParams({ decision: name })} />
        </Field>
        <Field label="Rule">
          <Select
            value={rule ?? ''}
            options={[['', 'Any'], ...including(rules, rule)]}
            onChange={(name) => setParams({ rule: name })}
          />
        </Field>
        <TimeFilter label="From" name="since" dated={stream.dated} />
        <TimeFilter label="Before" name="until" dated={stream.dated} />
      </div>
      <EventList
        key={JSON.stringify([stream.stream, filters])}
        title={stream.stream}
        stream={stream}
        filters={filters}
        pageSize={50}
      />
    </Page>
  );
}

export function EventsPage() {
  return <WithStream title="Payments">{(stream) => <Events stream={stream} />}</WithStream>;
}
