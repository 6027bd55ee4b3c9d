import { Timelines } from '../measure/timelines.ts'
import { Traffic } from '../measure/traffic.ts'
import type { NsqEvent } from '../nsq/event.ts'
import { summaryHtml } from './summary/summary-html.ts'
import { headlineOf } from './summary/summary-view.ts'
import { describeLosses } from './summary/traffic-tables.ts'
import type { Totals, View } from './view.ts'

/** The summary as an HTML page with charts. */
export class HtmlView implements View {
  readonly #traffic = new Traffic()
  readonly #timelines = new Timelines()
  readonly #write: (line: string) => void

  constructor(write: (line: string) => void) {
    this.#write = write
  }

  event(event: NsqEvent): void {
    this.#traffic.event(event)
    this.#timelines.add(event)
  }

  end(totals: Totals): void {
    const losses = describeLosses(this.#traffic, totals.lost)
    const headline = headlineOf(this.#traffic, totals)
    this.#write(summaryHtml(this.#traffic, this.#timelines, headline, losses))
  }
}
