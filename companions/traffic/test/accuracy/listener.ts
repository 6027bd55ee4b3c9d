// A child process that counts the sniffer's events for an nsqd. It captures if that is permitted, and otherwise runs
// the proxy.

import { until, whyNoCapture } from '@tsq/testing'

import { LiveCapture } from '../../src/capture/live.ts'
import { Proxy } from '../../src/capture/proxy.ts'
import { Sniffer } from '../../src/sniffer.ts'
import { PORTS } from '../support/collected.ts'

export interface SnifferCounts {
  /** Events by kind; `pub` counts messages. */
  readonly counts: Readonly<Record<string, number>>
  /** From delivery to FIN in microseconds, by id, where it was long. */
  readonly latencies: Readonly<Record<string, number>>
  readonly timedOut: readonly string[]
}

/** Asks for the counts, as soon as there are this many closed connections and distinct timed-out messages. */
export interface Awaited {
  readonly closes: number
  readonly timeouts: number
}

const LONG_US = 5_000
const TICK_MS = 100

const counts: Record<string, number> = {}
const latencies: Record<string, number> = {}
const timedOut: string[] = []

const sniffer = new Sniffer({ ports: PORTS, keptBytes: 0, decapsulate: false }, (event) => {
  const { kind, latency } = event
  counts[kind] = (counts[kind] ?? 0) + (kind === 'pub' ? event.count : 1)
  if (kind === 'timeout') timedOut.push(event.idText)
  if (kind === 'fin' && latency >= LONG_US) latencies[event.idText] = latency
})
/** Where clients connect to, and how to stop. */
interface Listening {
  readonly address: string
  readonly stop: () => Promise<void>
}

async function startCapture(nsqd: string): Promise<Listening> {
  const filter = `tcp port ${nsqd.slice(nsqd.lastIndexOf(':') + 1)}`
  const live = await LiveCapture.start({ interface: 'lo', filter, headersOnly: false, command: '' })
  const reader = sniffer.newReader()
  live.output.on('data', (piece: Buffer) => reader.write(piece))
  const stop = async (): Promise<void> => {
    live.stop()
    await live.ended
    sniffer.end()
  }
  return { address: nsqd, stop }
}

async function startProxy(nsqd: string): Promise<Listening> {
  const proxy = await Proxy.start({
    listen: '127.0.0.1:0',
    to: nsqd,
    onConnection: sniffer.onConnection,
    onBytes: () => {},
    onFailure: (error) => {
      throw error
    },
  })
  return { address: proxy.address, stop: async () => {} }
}

const nsqd = process.argv[2]!
const { address, stop } = await (whyNoCapture() === false ? startCapture(nsqd) : startProxy(nsqd))
const timer = setInterval(() => sniffer.tick(Date.now() * 1_000), TICK_MS)
process.send!(address)
process.on('message', (awaited: Awaited) => void report(awaited))

async function report({ closes, timeouts }: Awaited): Promise<void> {
  const hasSeen = (): boolean =>
    (counts['close'] ?? 0) >= closes && new Set(timedOut).size >= timeouts
  // If they never come, the caller's comparison shows what is missing.
  await until('the sniffer has caught up', hasSeen).catch(() => {})
  if (closes > 0) {
    await stop()
    clearInterval(timer)
  }
  process.send!({ counts, latencies, timedOut } satisfies SnifferCounts)
}
