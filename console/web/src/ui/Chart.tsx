// Charts.  The library is loaded when the first one is shown.

import type { EChartsOption } from 'echarts';
import { useEffect, useRef, useState } from 'react';
import { compact, dayText } from '../lib/format';
import { useLatest } from '../lib/hooks';
import { theme } from '../lib/theme';
import type { ChartHandle } from './echarts';
import { Failure } from './messages';

export type Colour =
  | 'text'
  | 'muted'
  | 'line'
  | 'edge'
  | 'surface'
  | 'accent'
  | 'chart-main'
  | 'chart-bad'
  | 'chart-good'
  | 'chart-plain'
  | 'chart-warn';
export type Palette = (colour: Colour) => string;

interface Props {
  /** What the chart shows, for those who cannot see it */
  label: string;
  height: number;
  option: (palette: Palette) => EChartsOption;
  legend?: [string, Colour][];
  onPick?: (data: unknown) => void;
}

const style = (name: string) => getComputedStyle(document.documentElement).getPropertyValue(`--${name}`).trim();

function themed({ tooltip, ...option }: EChartsOption): EChartsOption {
  return {
    animation: false,
    textStyle: { fontFamily: style('sans'), fontSize: 11 },
    grid: { left: 4, right: 18, top: 20, bottom: 4, outerBoundsMode: 'same', outerBoundsContain: 'axisLabel' },
    // Tooltips are drawn on the canvas, so nothing in them can become HTML.
    tooltip: {
      ...tooltip,
      renderMode: 'richText',
      confine: true,
      backgroundColor: style('surface'),
      borderColor: style('line'),
      textStyle: { color: style('text'), fontSize: 12 },
    },
    ...option,
  };
}

export function axis(palette: Palette, formatter: (value: never) => string, grid: boolean) {
  return {
    axisLabel: { color: palette('muted'), fontSize: 11, hideOverlap: true, formatter: formatter as () => string },
    axisLine: { show: !grid, lineStyle: { color: palette('line') } },
    axisTick: { show: false },
    splitLine: { show: grid, lineStyle: { color: palette('line'), type: 'dashed' as const } },
    splitNumber: 4,
  };
}

export function Chart({ label, height, option, legend, onPick }: Props) {
  const element = useRef<HTMLDivElement>(null);
  const [chart, setChart] = useState<ChartHandle>();
  const [failed, setFailed] = useState(false);
  const pick = useLatest(onPick);

  useEffect(() => {
    let made: ChartHandle | undefined;
    let gone = false;

    import('./echarts').then(
      ({ createChart }) => {
        if (gone || !element.current) return;
        made = createChart(element.current, (data) => pick.current?.(data));
        setChart(made);
      },
      () => setFailed(true),
    );
    return () => {
      gone = true;
      made?.dispose();
    };
  }, [pick]);

  useEffect(() => {
    const draw = () => chart?.draw(themed(option(style)));

    draw();
    return theme.subscribe(draw);
  }, [chart, option]);

  if (failed) return <Failure error="The chart could not be loaded. Reload the page." />;
  return (
    <figure className="chart">
      <div ref={element} role="img" aria-label={label} style={{ height }} />
      {legend && (
        <figcaption>
          {legend.map(([name, colour]) => (
            <span key={name}>
              <i style={{ background: `var(--${colour})` }} />
              {name}
            </span>
          ))}
        </figcaption>
      )}
    </figure>
  );
}

export interface Series {
  name: string;
  colour: Colour;
  values: number[];
}

/** Stacked bars for each day, with labelled lines on some days. */
export function DayChart({
  label,
  days,
  series,
  marks = [],
  height = 220,
}: {
  label: string;
  days: string[];
  series: Series[];
  marks?: { day: string; text: string }[];
  height?: number;
}) {
  return (
    <Chart
      label={label}
      height={height}
      legend={series.length > 1 ? series.map((s) => [s.name, s.colour]) : undefined}
      option={(palette) => ({
        tooltip: { trigger: 'axis', axisPointer: { type: 'shadow' } },
        xAxis: { type: 'category', data: days, ...axis(palette, dayText, false) },
        yAxis: { type: 'value', minInterval: 1, ...axis(palette, compact, true) },
        series: series.map(({ name, colour, values }, index) => ({
          type: 'bar',
          name,
          stack: 'day',
          data: values,
          color: palette(colour),
          barMaxWidth: 28,
          markLine:
            index > 0
              ? undefined
              : {
                  silent: true,
                  symbol: 'none',
                  lineStyle: { color: palette('text'), type: 'dashed' },
                  label: { color: palette('text'), fontSize: 11, formatter: '{b}' },
                  data: marks.map(({ day, text }) => ({ xAxis: day, name: text })),
                },
        })),
      })}
    />
  );
}
