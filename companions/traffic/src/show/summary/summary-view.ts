import { type Painter, type Column, tableLines } from '@tsq/daemon/command'

import { type Finding, findingsIn } from '../../measure/findings.ts'
import { Traffic } from '../../measure/traffic.ts'
import type { NsqEvent } from '../../nsq/event.ts'
import { timeOfDay } from '../event-line.ts'
import { safe } from '../safe-text.ts'
import { summaryJson } from './summary-json.ts'
import {
  channelColumns,
  channelsOf,
  clientColumns,
  clientsOf,
  topicColumns,
  topicsOf,
  describeLosses,
} from './traffic-tables.ts'
import { counted, duration, size, whole } from '../units.ts'
import type { Totals, View } from '../view.ts'

/** Further rows are only counted. */
const MAX_ROWS = 50

/** Aggregates all events, and prints the tables at the end. */
export class SummaryView implements View {
  readonly traffic = new Traffic()
  readonly #write: (line: string) => void
  readonly #paint: Painter
  readonly #isJson: boolean

  constructor(write: (line: string) => void, paint: Painter, isJson = false) {
    this.#write = write
    this.#paint = paint
    this.#isJson = isJson
  }

  event(event: NsqEvent): void {
    this.traffic.event(event)
  }

  end(totals: Totals): void {
    const { traffic } = this
    if (this.#isJson) {
      this.#write(summaryJson(traffic, totals))
      return
    }
    const headline = headlineOf(traffic, totals)
    const losses = describeLosses(traffic, totals.lost)
    this.#write(losses === '' ? headline : `${headline}  ${this.#paint(losses, 'red')}`)
    this.#table(topicColumns(), topicsOf(traffic))
    this.#table(channelColumns(), channelsOf(traffic))
    this.#table(clientColumns(), clientsOf(traffic))
    this.#table(
      [
        { name: 'error', isText: true, of: ({ code }) => safe(code) },
        { name: 'count', of: ({ count }) => whole(count) },
        { name: 'latest', isText: true, of: ({ latest }) => safe(latest) },
      ],
      [...traffic.errors.values()],
    )
    this.#table(
      [
        { name: 'delivered most often', isText: true, of: ({ id }) => safe(id) },
        { name: 'attempts', of: ({ attempts }) => whole(attempts) },
        { name: 'channel', isText: true, of: (one) => safe(`${one.topic}/${one.channel}`) },
      ],
      traffic.topRedeliveries.list,
    )
    for (const finding of findingsIn(traffic)) this.#printFinding(finding)
  }

  #table<Row>(columns: readonly Column<Row>[], rows: readonly Row[]): void {
    for (const line of limitedTable(columns, rows, this.#paint)) this.#write(line)
  }

  #printFinding({ subject, text }: Finding): void {
    this.#write('')
    this.#write(`${this.#paint(safe(subject), 'bold')}: ${text}.`)
  }
}

/** An empty line and a table, or nothing without rows. */
export function limitedTable<Row>(
  columns: readonly Column<Row>[],
  rows: readonly Row[],
  paint: Painter,
): string[] {
  if (rows.length === 0) return []
  const more = rows.length > MAX_ROWS ? [`and ${whole(rows.length - MAX_ROWS)} more`] : []
  return ['', ...tableLines(columns, rows.slice(0, MAX_ROWS), paint), ...more]
}

/** The capture's duration and volume. */
export function headlineOf(
  traffic: Pick<Traffic, 'firstAt' | 'lastAt' | 'connections'>,
  { packets, bytes }: Totals,
): string {
  const { firstAt, lastAt, connections } = traffic
  const parts = [
    connections > 0 && `${duration(lastAt - firstAt)} from ${timeOfDay(firstAt)}`,
    counted(connections, 'connection'),
    `${counted(packets, 'packet')}, ${size(bytes)}`,
  ]
  return parts.filter(Boolean).join('  ')
}
