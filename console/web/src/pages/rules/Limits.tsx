// The limits of a stream, above its rules.

import type { Stream } from '../../api/rows';
import type { Options } from '../../api/setupRows';
import { Panel, Rows } from '../../ui/Panel';
import { Code } from '../../ui/Sql';
import { Empty } from '../../ui/messages';
import { Table } from '../../ui/Table';
import { Status } from '../../ui/values';
import { useObjects } from '../setup/document';
import { ChangeOrDrop, EditButton } from '../setup/Edit';

function Description({ options: { maximum, amount, entity, within, since, filter } }: { options: Options }) {
  return (
    <p>
      At most <Code text={maximum ?? ''} /> {amount ? <>of {<Code text={amount} />}</> : 'rows'}
      {entity && <> for each {<Code text={entity} />}</>} {since ? `since ${since}` : `within ${within}`}
      {filter && <> if {<Code text={filter} />}</>}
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
                      <Description options={options} />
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
