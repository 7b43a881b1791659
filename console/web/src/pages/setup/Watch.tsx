// The first step: make a table a stream.

import { useRef, useState } from 'react';
import { refresh, RULE_ROUTES, useRoute } from '../../api/queries';
import type { Options } from '../../api/setupRows';
import { cannotConfigure, useViewer } from '../../api/viewer';
import { Link, navigate, setParams, url, useParams } from '../../lib/router';
import { Button, Field, Select } from '../../ui/controls';
import { Callout, Denied, Failure } from '../../ui/messages';
import { Panel, Rows } from '../../ui/Panel';
import { perform } from '../../ui/toast';
import { OptionFields } from './OptionFields';
import { changedOptions, WATCH } from './options';

function Columns({ table }: { table: string }) {
  const form = useRef<HTMLFormElement>(null);
  const [edits, setEdits] = useState<Options>({});
  const [error, setError] = useState<unknown>(null);
  const times = useRoute('table_columns', { table_name: table }).data?.rows.filter(({ category }) => category === 'D');
  const values = { event_time: times?.length === 1 ? times[0]?.name : '', ...edits };

  async function watch() {
    if (!form.current?.reportValidity()) return;
    setError(null);

    const params = { ...changedOptions({}, values), table_name: table };
    const made = await perform('watch', params, RULE_ROUTES, () => `${table} is watched.`);

    navigate(url('/setup', { stream: made?.stream, step: 'states' }));
  }

  if (times?.length === 0) {
    return (
      <Callout tone="warning">
        This table has no column of type timestamptz, timestamp or date. Ask its owner to add one for the time of an
        event.
      </Callout>
    );
  }
  return (
    <form ref={form} className="stack" onSubmit={(event) => event.preventDefault()}>
      <OptionFields
        table={table}
        fields={WATCH}
        values={values}
        onChange={(key, value) => setEdits({ ...edits, [key]: value })}
      />
      {error !== null && <Failure error={error} />}
      <div className="row wrap">
        <Button look="primary" onPress={() => watch().catch(setError)}>
          Watch this table
        </Button>
        <p className="muted">This adds triggers that capture new rows. No row is changed or refused.</p>
      </div>
    </form>
  );
}

export function Watch() {
  const denied = cannotConfigure(useViewer());
  const tables = useRoute('tables');
  const { table } = useParams();
  const chosen = tables.data?.rows.find((row) => row.table_name === table);

  if (denied) return <Denied reason={denied} />;
  return (
    <Panel title="Where do your events arrive?" note="payments, transfers or logins, one per row" sql={[tables]}>
      <Rows of={tables} empty="This database has no tables yet.">
        {(rows) => (
          <div className="stack inset">
            <Field label="Table">
              <Select
                value={chosen?.table_name ?? ''}
                options={[['', 'Choose…'], ...rows.map((row) => row.table_name)]}
                onChange={(name) => setParams({ table: name }, true)}
              />
            </Field>
            {chosen?.stream ? (
              <Callout tone="info">
                This table is watched already.{' '}
                <Link to={url('/setup', { stream: chosen.stream })}>Go on to its rules</Link>
              </Callout>
            ) : chosen?.missing_grants ? (
              <Callout tone="warning">
                <div className="stack">
                  <p>
                    You lack privileges on this table. Ask its owner, <strong>{chosen.owner}</strong>, to run:
                  </p>
                  <pre>{chosen.missing_grants}</pre>
                  <p>
                    <Button onPress={() => refresh(['tables'])}>Check again</Button>
                  </p>
                </div>
              </Callout>
            ) : (
              chosen && <Columns key={chosen.table_name} table={chosen.table_name} />
            )}
          </div>
        )}
      </Rows>
    </Panel>
  );
}
