import type { Painter } from '@tsq/daemon/command'

import type { NsqEvent } from '../nsq/event.ts'
import { EventLines } from './event-line.ts'
import { jsonLine } from './json-line.ts'
import type { BodyOptions } from './shown-body.ts'
import type { View } from './view.ts'

/** Shows each event as a line. */
export class LinesView implements View {
  readonly #write: (line: string) => void
  readonly #line: (event: NsqEvent) => string

  constructor(write: (line: string) => void, line: (event: NsqEvent) => string) {
    this.#write = write
    this.#line = line
  }

  static asText(write: (line: string) => void, paint: Painter, bodies: BodyOptions): LinesView {
    const lines = new EventLines(paint, bodies)
    return new LinesView(write, (event) => lines.line(event))
  }

  static asJson(write: (line: string) => void, bodies: BodyOptions): LinesView {
    return new LinesView(write, (event) => jsonLine(event, bodies))
  }

  event(event: NsqEvent): void {
    this.#write(this.#line(event))
  }
}

/** Shows some events only. */
export class FilteredView implements View {
  readonly #view: View
  readonly #accepts: (event: NsqEvent) => boolean

  constructor(view: View, accepts: (event: NsqEvent) => boolean) {
    this.#view = view
    this.#accepts = accepts
  }

  event(event: NsqEvent): void {
    if (this.#accepts(event)) this.#view.event(event)
  }
}
