// The parts of ECharts that the console uses.

import type { EChartsOption } from 'echarts';
import { BarChart, GraphChart, LineChart, ScatterChart } from 'echarts/charts';
import { GridComponent, MarkLineComponent, TooltipComponent } from 'echarts/components';
import { init, use as register } from 'echarts/core';
import { LabelLayout } from 'echarts/features';
import { CanvasRenderer } from 'echarts/renderers';

register([BarChart, GraphChart, LineChart, ScatterChart]);
register([GridComponent, MarkLineComponent, TooltipComponent, LabelLayout, CanvasRenderer]);

export interface ChartHandle {
  draw: (option: EChartsOption) => void;
  dispose: () => void;
}

export function createChart(element: HTMLElement, onPick: (data: unknown) => void): ChartHandle {
  const chart = init(element);
  const observer = new ResizeObserver(() => chart.resize());

  observer.observe(element);
  chart.on('click', (event) => onPick(event.data));
  return {
    draw: (option) => chart.setOption(option, true),
    dispose: () => {
      observer.disconnect();
      chart.dispose();
    },
  };
}
