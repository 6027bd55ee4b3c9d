// The summary as a self-contained HTML page without scripts.

import type { Column } from '@tsq/daemon/command'

import type { ChannelStats } from '../../measure/stats.ts'
import { findingsIn } from '../../measure/findings.ts'
import type { Durations } from '../../measure/durations.ts'
import { COLUMNS, type Timeline, type Timelines } from '../../measure/timelines.ts'
import type { Traffic } from '../../measure/traffic.ts'
import { timeOfDay, connectionLabel } from '../event-line.ts'
import { safe } from '../safe-text.ts'
import {
  channelColumns,
  channelsOf,
  clientColumns,
  clientsOf,
  topicColumns,
  topicsOf,
} from './traffic-tables.ts'
import { counted, duration } from '../units.ts'

const MAX_ROWS = 50
const MAX_CONNECTIONS = 30
const CHART_WIDTH = 512
const CHART_HEIGHT = 90
const LINE_HEIGHT = 22

const STYLE = `
:root { color-scheme: light dark; --ink: light-dark(#1f2328, #e6edf3); --dim: light-dark(#656d76, #8d96a0);
  --bar: light-dark(#2f6feb, #4493f8); --bad: light-dark(#cf222e, #f85149); --line: light-dark(#d0d7de, #30363d) }
body { font: 14px/1.5 system-ui, sans-serif; color: var(--ink); margin: 2rem auto; max-width: 75rem; padding: 0 1rem }
table { border-collapse: collapse; margin: 1rem 0; display: block; overflow-x: auto }
th, td { padding: .2rem .7rem; text-align: right; border-bottom: 1px solid var(--line); white-space: nowrap }
th { color: var(--dim); font-weight: normal } .text { text-align: left }
figure { display: inline-block; margin: 0 2rem 1rem 0 } figcaption { color: var(--dim) }
svg { overflow: visible } rect { fill: var(--bar) } .bad { fill: var(--bad) } text { fill: var(--dim); font-size: 11px }
.finding { border-left: 3px solid var(--bar); padding-left: 1rem } .wrong { color: var(--bad) }`

export function summaryHtml(
  traffic: Traffic,
  timelines: Timelines,
  headline: string,
  losses: string,
): string {
  const parts = [
    `<h1>NSQ's traffic</h1><p>${escaped(headline.replaceAll(/ {2,}/g, ' · '))} <span class="wrong">${escaped(losses)}</span></p>`,
    ...findingsIn(traffic).map(
      ({ subject, text }) =>
        `<p class="finding"><b>${escaped(safe(subject))}</b>: ${escaped(text)}.</p>`,
    ),
    table(topicColumns(), topicsOf(traffic)),
    table(channelColumns(), channelsOf(traffic)),
    ...channelsOf(traffic).slice(0, MAX_ROWS).map(chartsOf),
    table(clientColumns(), clientsOf(traffic)),
    timelinesOf(timelines),
  ]
  return `<!doctype html><html lang="en"><meta charset="utf-8"><meta name="viewport" content="width=device-width">
<title>NSQ's traffic</title><style>${STYLE}</style>\n${parts.join('\n')}\n</html>`
}

function escaped(text: string): string {
  return text.replace(/[&<>"']/g, (char) => `&#${char.charCodeAt(0)};`)
}

function table<Row>(columns: readonly Column<Row>[], rows: readonly Row[]): string {
  if (rows.length === 0) return ''
  const cell = (tag: string, text: string, column: Column<Row>): string =>
    `<${tag}${column.isText === true ? ' class="text"' : ''}>${escaped(text)}</${tag}>`
  const header = columns.map((column) => cell('th', column.name, column)).join('')
  const lines = rows
    .slice(0, MAX_ROWS)
    .map(
      (row) => `<tr>${columns.map((column) => cell('td', column.of(row), column)).join('')}</tr>`,
    )
  return `<table><tr>${header}</tr>${lines.join('')}</table>`
}

function chartsOf({ topic, channel, finish, age }: ChannelStats): string {
  const name = safe(`${topic}/${channel}`)
  return `${chart(`${name}: delivery to FIN`, finish)}${chart(`${name}: age at delivery`, age)}`
}

function logScale(us: number): number {
  return Math.log2(Math.max(us, 1))
}

/** A histogram with a logarithmic time axis. */
function chart(title: string, histogram: Durations): string {
  const cells = histogram.cells().map(([ns, count]) => [ns / 1_000, count] as const)
  if (cells.length === 0) return ''
  const [from, to] = [Math.floor(logScale(cells[0]![0]) - 1), Math.ceil(logScale(cells.at(-1)![0]))]
  const scale = CHART_WIDTH / Math.max(to - from, 1)
  const max = Math.max(...cells.map(([, count]) => count))
  const bars = cells.map(([us, count]) => {
    const height = Math.max(1, (count / max) * CHART_HEIGHT)
    const x = Math.max(0, (logScale(us) - from) * scale - scale / 64)
    const hint = `<title>up to ${duration(us)}: ${counted(count, 'message')}</title>`
    return bar(x, CHART_HEIGHT - height, Math.max(scale / 64, 1), height, '', hint)
  })
  const every = Math.max(1, Math.ceil((to - from) / 8))
  const marks: string[] = []
  for (let power = Math.max(from, 0); power < to; power += every) {
    const x = ((power - from) * scale).toFixed(1)
    marks.push(`<text x="${x}" y="${CHART_HEIGHT + 14}">${duration(2 ** power)}</text>`)
  }
  return `<figure>${svg(CHART_HEIGHT + 18, [...bars, ...marks])}<figcaption>${escaped(title)}</figcaption></figure>`
}

function timelinesOf(timelines: Timelines): string {
  const lines = timelines.busiest(MAX_CONNECTIONS)
  if (lines.length === 0) return ''
  const span = `${timeOfDay(timelines.startAt)}, ${duration(timelines.columnUs)} a column; red: errors, timeouts, missing bytes`
  const rows = lines.map((line) => {
    const { topic, channel } = line.session
    const where = channel === '' ? topic : `${topic}/${channel}`
    return `<tr><td class="text">${escaped(connectionLabel(line.session))}<td class="text">${escaped(safe(where))}<td>${timeline(line)}</tr>`
  })
  return `<h2>Connections</h2><p>From ${escaped(span)}</p><table>${rows.join('')}</table>`
}

function timeline({ events, problems }: Timeline): string {
  const max = Math.max(...events, 1)
  const width = CHART_WIDTH / COLUMNS
  const bars: string[] = []
  for (let column = 0; column < COLUMNS; column++) {
    const height = Math.ceil((events[column]! / max) * LINE_HEIGHT)
    if (height > 0) bars.push(bar(column * width, LINE_HEIGHT - height, width, height))
    if (problems[column]! > 0) bars.push(bar(column * width, 0, width, LINE_HEIGHT / 3, 'bad'))
  }
  return svg(LINE_HEIGHT, bars)
}

function bar(x: number, y: number, width: number, height: number, kind = '', hint = ''): string {
  const box = [x, y, width, height].map((value) => value.toFixed(1))
  const name = kind === '' ? '' : ` class="${kind}"`
  return `<rect${name} x="${box[0]}" y="${box[1]}" width="${box[2]}" height="${box[3]}">${hint}</rect>`
}

function svg(height: number, parts: readonly string[]): string {
  return `<svg width="${CHART_WIDTH}" height="${height}" viewBox="0 0 ${CHART_WIDTH} ${height}">${parts.join('')}</svg>`
}
