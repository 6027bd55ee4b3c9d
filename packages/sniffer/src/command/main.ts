// `tsq sniff`: NSQ's traffic, live or from a capture.

import type { NsqEvent } from '../nsq/event.ts'
import { kernelFilter } from '../filter/kernel-filter.ts'
import { serveMetrics } from '../measure/prometheus.ts'
import { Traffic } from '../measure/traffic.ts'
import { Sniffer } from '../sniffer.ts'
import { readKeyLog } from './key-log-file.ts'
import { KnownClients } from './known-clients.ts'
import { clocksAhead, portsOf, type SniffOptions } from './options.ts'
import { Printer } from './printer.ts'
import { type AfterPiece, Reading } from './reading.ts'
import type { Request } from './request.ts'
import { viewFor } from './views.ts'

const PROGRAM = 'tsq sniff'
/** How long an nsqd may take to say who is subscribed: one that somebody named, and one that is only likely to be there. */
const ASKED_LIMIT_MS = 5_000
const USUAL_LIMIT_MS = 300
/** Bodies are kept up to here when something is looked for in them. */
const SEARCHED_BYTES = 1 << 20

export async function runSniff(request: Request): Promise<void> {
  const stop = new AbortController()
  // A second signal ends the process at once.
  for (const signal of ['SIGINT', 'SIGTERM'] as const) process.once(signal, () => stop.abort())
  const { values, files, filter } = request
  const printer = new Printer(process.stdout)
  const view = viewFor(request, printer)
  const measured = values.metricsAddress === '' ? undefined : new Traffic()
  const listener = (event: NsqEvent): void => {
    if (filter !== undefined && !filter.accepts(event)) return
    view.event(event)
    measured?.event(event)
  }
  const known = new KnownClients()
  const isLive = files.length === 0 && values.proxy === ''
  if (isLive) await askFor(known, values)
  const sniffer = new Sniffer(
    {
      ports: portsOf(values),
      keptBytes: keptBytesOf(request),
      looksIntoTunnels: values.decapsulate,
      checksSums: values.checksSums,
      before: (connection) => known.find(connection),
    },
    listener,
  )
  if (values.tlsKeyLog !== '') {
    readKeyLog(
      sniffer.keyLog,
      values.tlsKeyLog,
      files.every((file) => file === '-'),
    )
  }
  const afterPiece: AfterPiece = (totals) => {
    view.refresh?.(totals)
    return printer.flush()
  }
  const reading = new Reading(PROGRAM, sniffer, afterPiece, stop.signal)
  await using metrics =
    measured && (await serveMetrics(values.metricsAddress, measured, () => reading.totals))
  if (metrics !== undefined) {
    process.stderr.write(`${PROGRAM}: Prometheus may ask http://${metrics.address}/metrics\n`)
  }
  if (isLive) {
    const bpf = values.bpf || kernelFilter(portsOf(values).nsqd, filter)
    await reading.live({ ...values, bpf }, stop)
  } else if (files.length === 0) await reading.proxy(values, stop)
  else if (files.length > 1 && !files.includes('-')) {
    await reading.files(files, clocksAhead(values.clocksAhead, files))
  } else for (const file of files) await reading.file(file)
  sniffer.end()
  view.end?.(reading.totals)
  await printer.flush()
  reading.report()
}

/** Asks who is there. What nsqd doesn't say is shown as `?`. */
async function askFor(known: KnownClients, values: SniffOptions): Promise<void> {
  const { nsqdHttpAddresses: given } = values
  // nsqd's ports follow each other.
  const usual = portsOf(values).nsqd.map((port) => `127.0.0.1:${port + 1}`)
  const asked = (given.length > 0 ? given : usual).map(async (address) => {
    try {
      await known.ask(address, given.length > 0 ? ASKED_LIMIT_MS : USUAL_LIMIT_MS)
    } catch (error) {
      if (given.length === 0) return
      const reason = `who was subscribed before is not known: ${(error as Error).message}`
      process.stderr.write(`${PROGRAM}: ${address}: ${reason}\n`)
    }
  })
  await Promise.all(asked)
}

function keptBytesOf({ verb, filter, values }: Request): number {
  if (filter?.needsBody === true) return SEARCHED_BYTES
  if (verb === 'summary' || verb === 'top') return 0
  return values.redacted.length > 0 ? SEARCHED_BYTES : values.maxShownBytes
}
