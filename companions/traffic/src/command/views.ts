import { currentIo, painterFor } from '@tsq/daemon/command'

import { EventLines } from '../show/event-line.ts'
import { FilteredView, LinesView } from '../show/lines-view.ts'
import { HtmlView } from '../show/html-view.ts'
import type { Terminal } from '../show/live-table.ts'
import type { BodyOptions } from '../show/shown-body.ts'
import { SummaryView } from '../show/summary/summary-view.ts'
import { TopView } from '../show/top-view.ts'
import { MessageId, TraceView } from '../show/trace-view.ts'
import type { View } from '../show/view.ts'
import type { Printer } from './printer.ts'
import type { Request } from './request.ts'

export function viewFor(
  { verb, subject, values }: Request,
  printer: Printer,
  hiding: Pick<BodyOptions, 'redaction' | 'masking'>,
): View {
  if (verb === 'summary' && values.html) return new HtmlView(printer.line)
  if (verb === 'summary') return new SummaryView(printer.line, painterFor(), values.json)
  const bodies = { maxBytes: values.maxShownBytes, ...hiding }
  if (verb === 'trace' && !values.json) {
    return new TraceView(subject, printer.line, new EventLines(painterFor(), bodies))
  }
  if (verb === 'top') return new TopView(terminalOf(printer), () => Date.now() * 1_000)
  const lines = values.json
    ? LinesView.asJson(printer.line, bodies)
    : LinesView.asText(printer.line, painterFor(), bodies)
  if (verb === 'conn') {
    const number = Number(subject.replace('#', ''))
    return new FilteredView(lines, ({ session }) => session.connection.number === number)
  }
  if (verb !== 'trace') return lines
  const id = new MessageId(subject)
  return new FilteredView(lines, (event) => id.isOf(event))
}

export function terminalOf(printer: Printer): Terminal {
  const { stdout, env } = currentIo()
  const rows = stdout.isTTY && env['TERM'] !== 'dumb' ? stdout.rows : undefined
  return { rows, paint: painterFor(), write: printer.write }
}
