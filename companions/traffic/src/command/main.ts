// `tsq sniff`: traffic, live or from a capture.

import type { Metrics } from '@tsq/daemon'
import { currentIo } from '@tsq/daemon/command'

import { Input } from '../capture/input.ts'
import type { Narrowing } from '../filter/kernel-filter.ts'
import { serveMetrics } from '../measure/prometheus.ts'
import { Pipeline } from '../pipeline/pipeline.ts'
import { onFirstSignal } from '../pipeline/signals.ts'
import type { View } from '../show/view.ts'
import type { Listener } from '../sniffer.ts'
import { Printer } from './printer.ts'
import type { Request } from './request.ts'

/** The part of the command that depends on the protocol. */
export interface Sniffing {
  readonly listener: Listener
  readonly view: Omit<View, 'event'>
  readonly keptBytes: number
  metrics(): Metrics
  /** What to print at the end, such as why nothing was shown. */
  hints(pipeline: Pipeline): string[]
}

export type SniffingFor<F> = (request: Request<F>, printer: Printer) => Sniffing | Promise<Sniffing>

/** Returns false if the command must fail. */
export async function runSniff<F extends Narrowing>(
  request: Request<F>,
  sniffingFor: SniffingFor<F>,
  warn: (text: string) => void,
): Promise<boolean> {
  const { values, files, filter } = request
  const printer = new Printer(currentIo().stdout)
  const sniffing = await sniffingFor(request, printer)
  const { view, keptBytes, listener } = sniffing
  const pipeline: Pipeline = new Pipeline({
    command: 'tsq sniff',
    values,
    forMs: values.forMs,
    keptBytes,
    needsNames: true,
    listener,
    warn,
    onProgress: () => {
      view.refresh?.(pipeline.totals)
      return printer.flush()
    },
  })
  using _ = onFirstSignal(() => pipeline.stop())
  await using metrics =
    values.metricsAddress === ''
      ? undefined
      : await serveMetrics(values.metricsAddress, sniffing.metrics(), () => pipeline.totals)
  if (metrics !== undefined) warn(`serving metrics at http://${metrics.address}/metrics`)
  if (files.length === 0) await pipeline.readLive({ ...values, filter })
  else await pipeline.readFiles(await Input.openAll(files))
  view.end?.(pipeline.totals)
  await printer.flush()
  for (const hint of sniffing.hints(pipeline)) warn(hint)
  return pipeline.report()
}
