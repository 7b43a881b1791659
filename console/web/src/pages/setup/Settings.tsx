// The tab Settings: a stream's thresholds and columns, its life cycle, screen and references, and the deadlines.

import type { Stream } from '../../api/rows';
import type { Options } from '../../api/setupRows';
import { NONE } from '../../lib/format';
import { Link, url } from '../../lib/router';
import { Empty } from '../../ui/messages';
import { Panel, Rows } from '../../ui/Panel';
import { Code } from '../../ui/Sql';
import { Table } from '../../ui/Table';
import { unquoted, useObjects } from './document';
import { ChangeOrDrop, EditButton } from './Edit';
import { MissingIndexes, UnmatchedReferences } from './notices';
import { FIELDS, type OptionField } from './options';
import { listedValues } from './States';

function valueText({ type, choices }: OptionField, value = ''): string {
  const listed = listedValues(value);

  if (type === 'parties' && value)
    return Object.keys(JSON.parse(value) as object)
      .map(unquoted)
      .join(', ');
  if (listed) return `${unquoted(listed.column)} is ${listed.values.join(', ')}`;
  return choices?.find(([choice]) => choice === value)?.[1] ?? (value || NONE);
}

function Values({ kind, options = {} }: { kind: keyof typeof FIELDS; options?: Options }) {
  return (
    <dl className="values settings">
      {FIELDS[kind]
        .filter(({ key, rare, when }) => (!rare || options[key]) && (when?.(options) ?? true))
        .map((field) => (
          <div key={field.key}>
            <dt>{field.label}</dt>
            <dd>{valueText(field, options[field.key])}</dd>
          </div>
        ))}
    </dl>
  );
}

function Screen({ stream, options }: { stream: Stream; options?: Options }) {
  const target = { stream, kind: 'screen' } as const;

  return (
    <Panel
      title="Screen"
      tools={
        options && !options.trigger ? (
          <ChangeOrDrop {...target} />
        ) : (
          <EditButton action={options ? 'Drop' : 'Add'} {...target} />
        )
      }
    >
      {!options ? (
        <Empty>None. A screen scores each row before it is stored, and can refuse it.</Empty>
      ) : options.trigger ? (
        <p className="inset">
          This trigger was made or altered by hand, so it is changed in SQL: <Code text={options.trigger} />
        </p>
      ) : (
        <Values kind="screen" options={options} />
      )}
    </Panel>
  );
}

function LifeCycle({ stream }: { stream: Stream }) {
  const { query, objects } = useObjects(stream.stream);
  const options = objects.find(({ kind }) => kind === 'lifecycle')?.options;
  const target = { stream, kind: 'lifecycle' } as const;

  return (
    <Panel
      title="Life cycle"
      note="which rows are paid, void or drafts"
      tools={options ? <ChangeOrDrop {...target} /> : <EditButton action="Add" {...target} />}
    >
      <Rows of={query}>
        {() =>
          options ? (
            <Values kind="lifecycle" options={options} />
          ) : (
            <Empty>
              None, so no payment can be held. With a life cycle, a row that the rules deny, or that waits for a
              verdict, cannot become paid.
            </Empty>
          )
        }
      </Rows>
    </Panel>
  );
}

export function Settings({ stream }: { stream: Stream }) {
  const { query, objects } = useObjects(stream.stream);
  const all = (kind: string) => objects.filter((row) => row.kind === kind);

  return (
    <Rows of={query}>
      {() => (
        <>
          <MissingIndexes stream={stream} />
          <UnmatchedReferences stream={stream} />
          <div className="columns">
            <div className="stack">
              <Panel
                title="Stream"
                note={`${stream.table_name}, by ${stream.event_time}`}
                sql={[query]}
                tools={<ChangeOrDrop stream={stream} kind="stream" />}
              >
                <Values kind="stream" options={all('stream')[0]?.options} />
              </Panel>
              <Panel
                title="Deadlines"
                note="for the alerts of all streams"
                tools={<EditButton action="Change" stream={stream} kind="deadlines" />}
              >
                <Values kind="deadlines" options={all('deadlines')[0]?.options} />
              </Panel>
            </div>
            <div className="stack">
              <LifeCycle stream={stream} />
              <Screen stream={stream} options={all('screen')[0]?.options} />
              <Panel title="References" tools={<EditButton action="Add" stream={stream} kind="reference" />}>
                {all('reference').length === 0 ? (
                  <Empty>None. A reference lets rules read a row of another table, such as the customer.</Empty>
                ) : (
                  <Table
                    label="References"
                    rows={all('reference')}
                    columns={[
                      {
                        title: 'Reference',
                        kind: 'wide',
                        cell: ({ name, options }) => (
                          <div className="rule">
                            <p>
                              <strong>{name}</strong> in {options.table ?? 'a dropped table'}
                            </p>
                            <Code text={options.match ?? ''} />
                          </div>
                        ),
                      },
                      {
                        title: 'Action',
                        kind: 'action',
                        cell: ({ name }) => <ChangeOrDrop stream={stream} kind="reference" name={name} />,
                      },
                    ]}
                  />
                )}
              </Panel>
            </div>
          </div>
          <div className="row wrap">
            <Link className="button" to={url('/setup', { stream: stream.stream, step: 'alerts' })}>
              Score stored rows
            </Link>
            <Link className="button" to="/setup">
              Watch another table
            </Link>
          </div>
        </>
      )}
    </Rows>
  );
}
