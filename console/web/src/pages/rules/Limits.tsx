// The limits of a stream, above its rules.

import type { Stream } from '../../api/rows';
import type { Options } from '../../api/setupRows';
import { useStream } from '../../api/viewer';
import { partText, rounded } from '../../lib/format';
import { moneyText } from '../../lib/money';
import { Panel, Rows } from '../../ui/Panel';
import { Code } from '../../ui/Sql';
import { Empty } from '../../ui/messages';
import { Table } from '../../ui/Table';
import { Status } from '../../ui/values';
import { amountSql, useObjects } from '../setup/document';
import { ChangeOrDrop, EditButton } from '../setup/Edit';
import { filteredCurrency } from '../setup/options';

/** Returns a formatter for the figures of a limit, which can be money, a number of payments, or the sum of something else. */
export function useLimitFormat(of: string, name: string): (value: string | null, currency?: string | null) => string {
  const stream = useStream(of);
  const { objects } = useObjects(of);
  const { amount } = objects.find((object) => object.kind === 'limit' && object.name === name)?.options ?? {};
  const isMoney = !!amount && [stream?.amount_sql, amountSql(objects[0]?.options ?? {})].includes(amount);

  return (value, currency) =>
    isMoney
      ? moneyText(value, currency ?? stream?.currency_code)
      : `${rounded(value)}${amount ? ` in ${amount.replace(/^.*major_units\(\(?([^,)]+).*/, '$1, in whole units')}` : ''}`;
}

function Description({ stream, name, options }: { stream: string; name: string; options: Options }) {
  const { maximum = '', amount, entity, within, since, zone, anchor, filter, refunds, warn_at } = options;
  const format = useLimitFormat(stream, name);
  const currency = filteredCurrency(filter);
  const period = { payment: 'in one payment', ever: 'in all' }[since ?? ''];

  return (
    <p>
      At most {/^[\d.]+$/.test(maximum) ? format(maximum, currency) : <Code text={maximum} />}
      {!amount && ' payments'}
      {entity && ` for each ${entity.split(', ').map(partText).join(' and ')}`}{' '}
      {period ?? (!since ? `within ${within}` : within ? `since ${since}` : `per ${since}`)}
      {zone && ` in ${zone}`}
      {anchor && `, counted from ${anchor}`}
      {filter && !(currency && amount) && <> if {<Code text={filter} />}</>}.
      {refunds === 'true' && ' Refunds make room.'}
      {warn_at && ` An alert warns at ${warn_at}%.`}
    </p>
  );
}

export function Limits({ stream }: { stream: Stream }) {
  const { query, objects } = useObjects(stream.stream);
  const limits = objects.filter((row) => row.kind === 'limit');

  return (
    <Panel title="Limits" sql={[query]} tools={<EditButton action="Add" stream={stream} kind="limit" />}>
      <Rows of={query}>
        {() =>
          limits.length === 0 ? (
            <Empty>None. A limit caps what a card or an account can spend, and refuses what would exceed it.</Empty>
          ) : (
            <Table
              label="Limits"
              rows={limits}
              columns={[
                {
                  title: 'Limit',
                  kind: 'wide',
                  cell: ({ name, options }) => (
                    <div className="rule">
                      <span className="row wrap">
                        <strong>{name}</strong>
                        <Status is={options.status ?? 'active'} />
                      </span>
                      <Description stream={stream.stream} name={name} options={options} />
                    </div>
                  ),
                },
                {
                  title: 'Action',
                  kind: 'action',
                  cell: ({ name }) => <ChangeOrDrop stream={stream} kind="limit" name={name} />,
                },
              ]}
            />
          )
        }
      </Rows>
    </Panel>
  );
}
