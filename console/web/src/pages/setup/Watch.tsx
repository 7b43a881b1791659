// The first step: say what a payment is, and make its table a stream.

import { useRef, useState } from 'react';
import { refresh, RULE_ROUTES, useRoute } from '../../api/queries';
import type { ProfiledColumn } from '../../api/setupRows';
import { cannotConfigure, useViewer } from '../../api/viewer';
import { Link, navigate, setParams, url, useParams } from '../../lib/router';
import { Button, Field, Select } from '../../ui/controls';
import { openDialog } from '../../ui/Dialog';
import { Callout, Denied, Failure } from '../../ui/messages';
import { Panel, Rows } from '../../ui/Panel';
import { perform } from '../../ui/toast';
import { unquoted, withOptions } from './document';
import { GateDialog } from './Gate';
import { OptionFields } from './OptionFields';
import { changedOptions, WATCH } from './options';
import { Preview } from './Preview';
import { propose } from './propose';
import { States } from './States';

function Payments({ table, columns }: { table: string; columns: ProfiledColumn[] }) {
  const form = useRef<HTMLFormElement>(null);
  const [values, setValues] = useState(() => propose(columns));
  const [error, setError] = useState<unknown>(null);

  async function watch() {
    if (!form.current?.reportValidity()) return;
    setError(null);

    const { name, ...options } = changedOptions(WATCH, {}, values);
    const stream = name ?? unquoted(table.replace(/^("(?:[^"]|"")+"|[^.]+)\./, ''));
    const rules = JSON.stringify(withOptions({ table }, options));

    await perform('import_rules', { stream, rules }, RULE_ROUTES, () => `${table} is watched.`);
    navigate(url('/setup', { stream }));
  }

  if (!columns.some(({ category }) => category === 'D')) {
    return (
      <Callout tone="warning">
        This table has no column of type timestamptz, timestamp or date. Ask its owner to add one for the time of an
        event.
      </Callout>
    );
  }
  return (
    <form ref={form} className="stack" onSubmit={(event) => event.preventDefault()}>
      <p>These answers are proposed from the table's data. Check them against the rows below.</p>
      <OptionFields
        table={table}
        fields={WATCH}
        values={values}
        onChange={(key, value) => setValues({ ...values, [key]: value })}
      >
        <States table={table} conditions={values} onChange={(conditions) => setValues({ ...values, ...conditions })} />
        <Preview table={table} values={values} />
      </OptionFields>
      {error !== null && <Failure error={error} />}
      <div className="row wrap">
        <Button look="primary" onPress={() => watch().catch(setError)}>
          Watch this table
        </Button>
        <p className="muted">This adds triggers. No row is refused until you add a limit or a rule.</p>
      </div>
    </form>
  );
}

function Columns({ table }: { table: string }) {
  const profile = useRoute('table_profile', { table_name: table });

  return <Rows of={profile}>{(columns) => <Payments table={table} columns={columns} />}</Rows>;
}

export function Watch() {
  const denied = cannotConfigure(useViewer());
  const tables = useRoute('tables');
  const { table } = useParams();
  const chosen = tables.data?.rows.find((row) => row.table_name === table);

  if (denied) return <Denied reason={denied} />;
  return (
    <Panel
      title="Where do your payments arrive?"
      sql={[tables]}
      tools={<Button onPress={() => openDialog(<GateDialog />)}>Create a gate</Button>}
    >
      <Rows of={tables} empty="This database has no tables yet. A gate brings its own.">
        {(rows) => (
          <div className="stack inset">
            <Field
              label="Table"
              hint="The one that your application writes before it calls its provider. If it calls first, create a gate."
            >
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
