// A slider for one number of a condition, under the curve of what each value would find.

import { useState } from 'react';
import { useSlowRoute } from '../../api/queries';
import type { Stream, Variant } from '../../api/rows';
import { candidates, type Threshold, thresholds } from '../../lib/condition';
import { compact, count, percent, plural } from '../../lib/format';
import { axis, Chart, type Colour } from '../../ui/Chart';
import { Select } from '../../ui/controls';
import { Callout, Empty } from '../../ui/messages';
import { Panel, Running, SlowRows } from '../../ui/Panel';
import type { Kept } from './kept';

interface Props {
  stream: Stream;
  params: Kept['params'];
  /** The latest condition without mistakes, or what the slider has made of it */
  condition: string;
  /** The condition of the saved rule */
  original: string;
  /** True while the editor has another text */
  outdated: boolean;
  /** True while the first backtest runs, which the analyst wants to see before the curve */
  waiting: boolean;
  /** Changes when the rules or the data do */
  version: string;
  /** True if the rule has a `wait`, which rule_variants() does not know of */
  waits: boolean;
  onChange: (condition: string) => void;
}

const sameHole = (a: Threshold, b: Threshold) => a.before === b.before && a.after === b.after;

function Curve({
  values,
  rows,
  chosen,
  saved,
}: {
  values: string[];
  rows: (Variant | undefined)[];
  chosen: string;
  saved?: string;
}) {
  const labelled = rows.some((row) => row?.recall != null);
  const lines: [string, Colour, 'precision' | 'recall' | 'fired'][] = labelled
    ? [
        ['Precision', 'accent', 'precision'],
        ['Recall', 'chart-warn', 'recall'],
      ]
    : [['Events', 'accent', 'fired']];

  return (
    <Chart
      label={`${lines.map(([name]) => name).join(' and ')} for each value`}
      height={170}
      legend={lines.map(([name, colour]) => [name, colour])}
      option={(palette) => ({
        grid: { left: 40, right: 12, top: 20, bottom: 22, outerBoundsMode: 'none' },
        tooltip: { trigger: 'axis', valueFormatter: (value) => (labelled ? percent : count)(value as number) },
        xAxis: { type: 'category', boundaryGap: false, data: values, ...axis(palette, String, false) },
        yAxis: {
          type: 'value',
          min: 0,
          ...(labelled && { max: 1, interval: 0.25 }),
          ...axis(palette, labelled ? (share: number) => `${100 * share}%` : compact, true),
        },
        series: lines.map(([name, colour, key], index) => ({
          type: 'line',
          name,
          color: palette(colour),
          showSymbol: false,
          data: rows.map((row) => (row?.[key] == null ? null : Number(row[key]))),
          markLine:
            index > 0
              ? undefined
              : {
                  silent: true,
                  symbol: 'none',
                  label: { color: palette('muted'), fontSize: 11, formatter: '{b}' },
                  data: [
                    { xAxis: values.indexOf(chosen), name: ' ', lineStyle: { color: palette('text'), type: 'solid' } },
                    ...(saved && values.includes(saved)
                      ? [{ xAxis: values.indexOf(saved), name: 'present', lineStyle: { color: palette('muted') } }]
                      : []),
                  ],
                },
        })),
      })}
    />
  );
}

export function Tuner({ stream, params, condition, original, outdated, waiting, version, waits, onChange }: Props) {
  const found = thresholds(condition);
  const [index, setIndex] = useState<number>();
  const at = Math.min(index ?? Infinity, found.length - 1);
  const threshold = found[at];
  const saved = threshold && thresholds(original).find((other) => sameHole(other, threshold));

  // The scale stays while only this number moves along it, so that the slider needs no new backtest.
  const [scale, setScale] = useState<{ of: Threshold; values: string[] }>();

  if (threshold && !(scale && sameHole(scale.of, threshold) && scale.values.includes(threshold.value))) {
    const around = saved && candidates(saved);

    setScale({ of: threshold, values: around?.includes(threshold.value) ? around : candidates(threshold) });
  }

  const values = scale?.values ?? [];
  const conditions = values.map((value) => `${scale?.of.before}${value}${scale?.of.after}`);
  const curve = useSlowRoute(
    'rule_variants',
    threshold && scale && params && !waiting && !waits ? { stream: stream.stream, conditions, ...params } : null,
    version,
  );
  const rows = conditions.map((text) => curve.query.data?.rows.find((row) => row.condition === text));
  const position = values.indexOf(threshold?.value ?? '');
  const chosen = rows[position];

  if (!threshold) {
    return (
      <Panel title="Threshold">
        <Empty>
          A condition with a bound, such as <code>amount &gt; 100</code>, gets a slider here.
        </Empty>
      </Panel>
    );
  }
  return (
    <Panel
      title="Threshold"
      note="this rule alone"
      sql={[curve.query]}
      tools={
        <>
          <Running of={[curve]} />
          <Select
            aria-label="Number to tune"
            className="mono"
            value={at}
            onChange={(other) => setIndex(Number(other))}
            options={found.map(({ label }, other) => [
              `${other}`,
              label.replace(/(\)::numeric)?, [^()]*\)(?= [<>])/, ' in whole units'),
            ])}
          />
        </>
      }
    >
      {chosen && chosen.errors !== '0' && (
        <Callout tone="warning">At this value, the condition fails for {plural(chosen.errors, 'event')}.</Callout>
      )}
      {waits ? (
        <Empty>There is no curve for a rule that waits. Move the slider, and read the backtest.</Empty>
      ) : (
        <div className="curve">
          <SlowRows of={curve} outdated={outdated}>
            {() => <Curve values={values} rows={rows} chosen={threshold.value} saved={saved?.value} />}
          </SlowRows>
        </div>
      )}
      <div className="slider">
        <input
          type="range"
          aria-label="Threshold"
          aria-valuetext={threshold.value}
          min={0}
          max={values.length - 1}
          value={position}
          disabled={outdated}
          onChange={(event) => onChange(conditions[Number(event.target.value)] ?? condition)}
        />
      </div>
      {!waits && (
        <dl className="readout">
          <div>
            <dt>Value</dt>
            <dd>{threshold.value}</dd>
          </div>
          <div>
            <dt>Fires for</dt>
            <dd>{count(chosen?.fired)}</dd>
          </div>
          <div>
            <dt>Precision</dt>
            <dd>{percent(chosen?.precision)}</dd>
          </div>
          <div>
            <dt>Recall</dt>
            <dd>{percent(chosen?.recall)}</dd>
          </div>
        </dl>
      )}
    </Panel>
  );
}
