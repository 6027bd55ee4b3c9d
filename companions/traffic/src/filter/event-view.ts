import type { NsqEvent } from '../nsq/event.ts'
import { BodyView, withoutHeaders } from './body-view.ts'

/** An event as a filter sees it. */
export class EventView extends BodyView {
  event!: NsqEvent

  of(event: NsqEvent): this {
    this.event = event
    this.forget()
    return this
  }

  protected get bytes(): Buffer {
    const { source, start, end } = this.event
    const bytes = Buffer.from(source.buffer, source.byteOffset + start, end - start)
    return this.event.kind === 'pub' ? withoutHeaders(this.event.command, bytes) : bytes
  }
}
