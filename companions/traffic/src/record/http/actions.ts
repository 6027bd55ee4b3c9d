// `tsq recording` for HTTP traffic.

import { currentIo, print, tableLines } from '@tsq/daemon/command'

import type { HttpValues } from '../../command/options.ts'
import { Printer } from '../../command/printer.ts'
import { routesWith } from '../../http/route.ts'
import { Routes } from '../../measure/routes.ts'
import { onFirstSignal } from '../../pipeline/signals.ts'
import { ExchangeClock, isInWindow } from '../../replay/clock.ts'
import type { Exchanges } from '../../replay/source/exchange-order.ts'
import type { ExchangeSource } from '../../replay/source/exchange-source.ts'
import type { SourceOptions } from '../../replay/source/input-source.ts'
import { routeColumns, routeJson } from '../../show/http/route-table.ts'
import { safe, safeJson } from '../../show/safe-text.ts'
import { counted, duration } from '../../show/units.ts'
import { RecordingFile } from '../recording-file.ts'
import { exchangeLine } from './exchange-json.ts'
import { exchangeWriter, formatOf } from './exchange-writer.ts'
import { closeMasked, MASKED_AT_END, maskingFor, printedTooEarly } from './file-masking.ts'

interface Values extends HttpValues {
  readonly redacted: readonly string[]
  readonly json: boolean
  readonly output: string
  readonly skipMs: number
  readonly lengthMs: number
}

export interface ExchangeInput {
  readonly exchanges: Exchanges
  readonly source: ExchangeSource
  readonly values: Values & SourceOptions['values']
  readonly paths: readonly string[]
  readonly warn: (text: string) => void
}

export async function catExchanges({
  exchanges,
  values,
  paths,
  warn,
}: ExchangeInput): Promise<void> {
  const printer = new Printer(currentIo().stdout)
  const masking = await maskingFor(values, paths)
  for await (const batch of exchanges) {
    for (const exchange of batch) printer.line(safeJson(exchangeLine(masking.apply(exchange))))
    await printer.flush()
  }
  for (const line of [...masking.report, ...printedTooEarly(masking, 'tsq recording convert')])
    warn(line)
}

export async function describeExchanges(
  { exchanges, source, values }: ExchangeInput,
  isVerify: boolean,
): Promise<boolean> {
  const routes = new Routes(routesWith(values.routes))
  for await (const batch of exchanges) for (const exchange of batch) routes.add(exchange)
  const { notes, damages } = source
  const { total, connections, firstAt, lastAt } = routes
  const start = total.count === 0 ? null : new Date(firstAt / 1_000).toISOString()
  if (values.json) {
    const durationMs = start === null ? 0 : (lastAt - firstAt) / 1_000
    const totals = { protocol: 'http', exchanges: total.count, connections, start, durationMs }
    const result = { ...totals, routes: routes.busiest().map(routeJson), notes, damages }
    print(safeJson(JSON.stringify(result, undefined, 2)))
  } else {
    const span = start === null ? 'nothing' : `${start}, ${duration(lastAt - firstAt)}`
    print(
      ...(isVerify ? [] : tableLines(routeColumns(), routes.busiest())),
      `${counted(total.count, 'exchange')} on ${counted(connections, 'connection')}: ${span}`,
      ...notes.map((note) => `note: ${safe(note)}`),
    )
  }
  return !isVerify || !source.isDamaged
}

/** Writes a part of the exchanges, or all, in the format that the name of the output selects. */
export async function copyExchanges(input: ExchangeInput): Promise<void> {
  const { exchanges, source, values, paths, warn } = input
  const { output, skipMs, lengthMs, redacted } = values
  const format = formatOf(output)
  const masking = await maskingFor(values, paths)
  const file = new RecordingFile({
    path: output,
    source: paths.join(' '),
    protocol: 'http',
    isBare: format !== 'tsqrec',
    redacted,
    maxBytes: 0,
    maxAgeMs: 0,
  })
  const writer = exchangeWriter(format, file.write)
  const clock = new ExchangeClock()
  const interrupt = (): void => {
    source.addLoss('the copy was interrupted')
    source.abort()
    isInterrupted = true
  }
  let isInterrupted = false
  let isMasked: boolean
  // Ctrl-C is the usual end of a pipe from tcpdump, and must not leave the masking incomplete.
  using _ = masking.needsSecondPass ? onFirstSignal(interrupt) : undefined
  if (masking.needsSecondPass) warn(MASKED_AT_END)
  try {
    for await (const batch of exchanges) {
      for (const exchange of batch) {
        if (!isInWindow(clock.beganUs(exchange), skipMs, lengthMs)) continue
        writer.write(masking.apply(exchange))
      }
    }
    // A copy of an incomplete recording is incomplete too.
    writer.end(source.losses)
  } catch (error) {
    file.removeIfEmpty()
    throw error
  } finally {
    isMasked = await closeMasked(file, masking, warn)
  }
  warn(`wrote ${counted(writer.count, 'exchange')} to ${file.paths[0]}`)
  if (writer.count > 0) for (const line of masking.report) warn(line)
  for (const loss of writer.losses) source.addLoss(loss)
  if (writer.count === 0 && writer.losses.length === 0 && clock.hasBegun)
    warn('no requests: none is within --skip and --for')
  if (!isMasked) throw new Error('the masking is incomplete')
  if (isInterrupted) throw new Error('interrupted; what was copied until then is masked')
}
