// The summary as a self-contained HTML page without scripts.

import type { ChannelStats } from '../../measure/stats.ts'
import { findingsIn } from '../../measure/findings.ts'
import { COLUMNS, type Timeline, type Timelines } from '../../measure/timelines.ts'
import type { Traffic } from '../../measure/traffic.ts'
import { timeOfDay, connectionLabel } from '../event-line.ts'
import { bar, chart, CHART_WIDTH, escaped, MAX_ROWS, page, svg, table } from '../html.ts'
import { safe } from '../safe-text.ts'
import {
  channelColumns,
  channelsOf,
  clientColumns,
  clientsOf,
  topicColumns,
  topicsOf,
} from './traffic-tables.ts'
import { duration } from '../units.ts'

const MAX_CONNECTIONS = 30
const LINE_HEIGHT = 22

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
  return page("NSQ's traffic", parts)
}

function chartsOf({ topic, channel, finish, age }: ChannelStats): string {
  const name = safe(`${topic}/${channel}`)
  return `${chart(`${name}: delivery to FIN`, finish)}${chart(`${name}: age at delivery`, age)}`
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
