/** A line chart over time, drawn by uPlot. */

import { useLayoutEffect, useRef } from 'preact/hooks'
import UPlot from 'uplot'
import 'uplot/dist/uPlot.min.css'
import { theme } from '../state/theme.js'
import { formatClock, formatNumber } from '../text/format.js'

/** The values of all series at one time. An undefined value leaves a gap. */
export interface Sample {
  readonly atMs: number
  readonly values: readonly (number | undefined)[]
}

interface ChartProps {
  /** For screen readers. */
  label: string
  series: readonly string[]
  /** For each series, the number of its color in base.css. Default: its position. */
  colors?: readonly number[]
  /** Oldest first. */
  samples: readonly Sample[]
  format?: (value: number) => string
  /** The vertical axis reaches at least this value, unless all values are 0. Default: 1. */
  topMin?: number
  /** Marks each sample, for samples so far apart that the lines between them say little. */
  hasDots?: boolean
  /** Marks only whole numbers on the vertical axis. */
  isCount?: boolean
}

const HEIGHT = 170
const WHOLE_STEPS = Array.from({ length: 12 }, (_, i) => [1, 2, 5].map((n) => n * 10 ** i)).flat()

/** A chart. Its legend shows the values under the pointer, or else the last ones. */
export function Chart({
  label,
  series,
  colors = [],
  samples,
  format = formatNumber,
  topMin = 1,
  hasDots = false,
  isCount = false,
}: ChartProps) {
  const element = useRef<HTMLDivElement>(null)
  const plot = useRef<UPlot | undefined>(undefined)
  useLayoutEffect(() => {
    const parent = element.current!
    const chart = new UPlot(
      createOptions(parent, { series, colors, format, topMin, hasDots, isCount }),
      [[], ...series.map(() => [])],
      parent,
    )
    const observer = new ResizeObserver(() =>
      chart.setSize({ width: parent.clientWidth, height: HEIGHT }),
    )
    observer.observe(parent)
    plot.current = chart
    return () => {
      observer.disconnect()
      chart.destroy()
    }
  }, [theme.value, series.join(), hasDots])
  useLayoutEffect(() => {
    const lines = series.map((_, i) => samples.map(({ values }) => values[i] ?? null))
    plot.current!.setData([samples.map(({ atMs }) => atMs / 1_000), ...lines])
  })
  const last = series.map((name, i) => {
    const value = samples.at(-1)?.values[i]
    return `${name} ${value === undefined ? 'unknown' : format(value)}`
  })
  const peaks = series.map(
    (name, i) => `${name} ${format(Math.max(0, ...samples.map(({ values }) => values[i] ?? 0)))}`,
  )
  return (
    <div
      ref={element}
      class="chart"
      role="img"
      aria-label={`${label}: ${last.join(', ')}. Highest: ${peaks.join(', ')}`}
    />
  )
}

function createOptions(
  parent: HTMLElement,
  {
    series,
    colors,
    format,
    topMin,
    hasDots,
    isCount,
  }: Required<Omit<ChartProps, 'label' | 'samples'>>,
): UPlot.Options {
  const style = getComputedStyle(parent)
  const color = (name: string) => style.getPropertyValue(`--${name}`)
  const axis = { stroke: color('muted'), font: `11px ${style.fontFamily}`, ticks: { show: false } }
  const toLegend =
    (toText: (value: number) => string): UPlot.Series.Value =>
    ({ data }, value, line, index) => {
      const shown = index === null ? data[line]?.at(-1) : value
      return shown === null || shown === undefined ? '–' : toText(shown)
    }
  return {
    width: parent.clientWidth,
    height: HEIGHT,
    padding: [10, 28, 0, 0],
    cursor: { y: false, drag: { x: false } },
    scales: {
      x: {
        // With fewer than two samples, the bounds that uPlot proposes are null or a day apart.
        range: ({ data: [times] }) => {
          const end = times.at(-1) ?? Date.now() / 1_000
          return [Math.min(times[0] ?? end, end - 10), end]
        },
      },
      y: { range: (_, __, max) => [0, Math.max(topMin, max * 1.1) || 1] },
    },
    axes: [
      {
        ...axis,
        size: 28,
        space: 100,
        grid: { show: false },
        values: (_, all) => all.map((one) => formatClock(one * 1_000)),
      },
      {
        ...axis,
        size: 64,
        ...(isCount && { incrs: WHOLE_STEPS }),
        grid: { stroke: color('line'), width: 1 },
        values: (_, all) => all.map(format),
      },
    ],
    series: [
      { label: 'Time', value: toLegend((seconds) => formatClock(seconds * 1_000)) },
      ...series.map((label, i) => ({
        label,
        stroke: color(`series-${colors[i] ?? i % 5}`),
        fill: `${color(`series-${colors[i] ?? i % 5}`)}14`,
        width: 1.5,
        points: { show: hasDots, size: 4 },
        value: toLegend(format),
      })),
    ],
  }
}
