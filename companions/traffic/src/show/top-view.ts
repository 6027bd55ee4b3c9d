import { type Painter, tableLines } from '@tsq/daemon/command'

import { Traffic } from '../measure/traffic.ts'
import type { NsqEvent } from '../nsq/event.ts'
import { LiveTable, type Terminal } from './live-table.ts'
import {
  channelColumns,
  channelsOf,
  topicColumns,
  topicsOf,
  describeLosses,
} from './summary/traffic-tables.ts'
import type { Totals, View } from './view.ts'

/** Per-second rates by topic and channel, redrawn every second. */
export class TopView implements View {
  readonly #traffic = new Traffic()
  readonly #table: LiveTable
  readonly #paint: Painter

  /** @param now see {@link LiveTable} */
  constructor(terminal: Terminal, now: () => number) {
    this.#table = new LiveTable(terminal, now)
    this.#paint = terminal.paint
  }

  event(event: NsqEvent): void {
    this.#traffic.event(event)
  }

  refresh({ lost }: Totals): void {
    const paint = this.#paint
    this.#table.refresh((seconds, room) => {
      const channels = channelsOf(this.#traffic).slice(0, Math.ceil(room / 2))
      const topics = topicsOf(this.#traffic).slice(0, room - channels.length)
      const losses = describeLosses(this.#traffic, lost)
      const lines = [
        ...tableLines(topicColumns(seconds), topics, paint),
        '',
        ...tableLines(channelColumns(seconds), channels, paint),
        losses === '' ? '' : paint(losses, 'red'),
      ]
      this.#traffic.reset()
      return lines
    })
  }
}
