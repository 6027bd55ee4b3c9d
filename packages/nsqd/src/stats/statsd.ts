import { createSocket, type Socket } from 'node:dgram'
import { lookup } from 'node:dns'

import type { Steps, TimeSlicer } from '@tsq/broker'
import { parseListenAddress } from '@tsq/daemon'

import type { StatsInSteps } from './snapshot.ts'
import { type CounterValues, packLines, StatsdLines } from './statsd-lines.ts'

/** The packets of a push are spread over the interval minus this. */
const SPREAD_MARGIN_MS = 1_000
/** The last push is dropped if it takes longer than this, as with a DNS server that does not respond. */
const CLOSE_MS = 1_000

interface StatsdOptions {
  /** `host:port` */
  readonly address: string
  /** With a dot at its end. */
  readonly prefix: string
  readonly intervalMs: number
  readonly packetBytes: number
  readonly excludeEphemeral: boolean
}

/** Sends statistics to a statsd at an interval, each time over a new UDP socket. */
export class Statsd {
  readonly #options: StatsdOptions
  readonly #stats: () => StatsInSteps
  readonly #slicer: TimeSlicer
  readonly #onError: (error: Error) => void
  readonly #timer: NodeJS.Timeout
  #counters: CounterValues = new Map()
  /** The push that is being prepared. */
  #preparing: Promise<void> | undefined
  #push: Push | undefined
  #isClosing = false

  /** @param stats collects the metrics of one push. */
  constructor(
    options: StatsdOptions,
    stats: () => StatsInSteps,
    slicer: TimeSlicer,
    onError: (error: Error) => void,
  ) {
    this.#options = options
    this.#stats = stats
    this.#slicer = slicer
    this.#onError = onError
    this.#timer = setInterval(() => {
      this.#preparing ??= this.#run().finally(() => {
        this.#preparing = undefined
      })
    }, options.intervalMs).unref()
  }

  async #run(): Promise<void> {
    // Counters are sent as differences, so a late push must be completed. The intervals that pass
    // meanwhile are counted in this one.
    await this.#push?.finish()
    if (this.#isClosing) return
    const packets = await this.#slicer.run(this.#packets())
    const { address, intervalMs } = this.#options
    const spreadMs = Math.max(0, intervalMs - SPREAD_MARGIN_MS)
    this.#push = new Push(address, packets, spreadMs, this.#onError)
  }

  *#packets(): Steps<Buffer[]> {
    const { prefix, packetBytes, excludeEphemeral } = this.#options
    const lines = new StatsdLines(prefix, this.#counters)
    yield* lines.add(this.#stats(), { excludeEphemeral })
    this.#counters = lines.counters
    return yield* packLines(lines.lines, packetBytes)
  }

  /** Sends the rest of the last push at once. */
  async close(): Promise<void> {
    clearInterval(this.#timer)
    this.#isClosing = true
    const late = setInterval(() => this.#push?.drop(), CLOSE_MS)
    await this.#preparing
    await this.#push?.finish()
    clearInterval(late)
  }
}

/** The packets of one push while they are sent. */
class Push {
  readonly #packets: Buffer[]
  readonly #gapMs: number
  readonly #onError: (error: Error) => void
  readonly #onDone: (() => void)[] = []
  #socket: Socket | undefined
  #timer: NodeJS.Timeout | undefined
  /** When the last packet was due. The pauses are measured from it, so that delays do not add up. */
  #dueMs = performance.now()
  #isFlushing = false
  #isDone = false

  constructor(
    address: string,
    packets: Buffer[],
    spreadMs: number,
    onError: (error: Error) => void,
  ) {
    this.#packets = packets
    this.#gapMs = packets.length === 0 ? 0 : spreadMs / packets.length
    this.#onError = onError
    const parsed = parseListenAddress(address)
    if (parsed.kind === 'tcp') this.#open(parsed.host, parsed.port)
  }

  #open(host: string, port: number): void {
    lookup(host, (error, ip, family) => {
      if (this.#isDone) return
      if (error !== null) {
        this.#fail(error)
        return
      }
      const socket = createSocket(family === 6 ? 'udp6' : 'udp4')
      this.#socket = socket
      // The system reports a closed port only after the next packet.
      socket.on('error', (problem) => this.#fail(problem))
      socket.connect(port, ip, () => this.#next())
      socket.unref()
    })
  }

  #next(): void {
    const packet = this.#packets.shift()
    if (packet === undefined || this.#isDone) {
      this.#end()
      return
    }
    this.#socket!.send(packet, (error) => {
      if (error !== null) this.#fail(error)
      else if (this.#isFlushing || this.#packets.length === 0) this.#next()
      else this.#wait()
    })
  }

  #wait(): void {
    this.#dueMs += this.#gapMs
    const waitMs = this.#dueMs - performance.now()
    if (waitMs <= 0) {
      this.#next()
      return
    }
    this.#timer = setTimeout(() => {
      this.#timer = undefined
      this.#next()
    }, waitMs).unref()
  }

  #fail(error: Error): void {
    if (this.#isDone) return
    this.#onError(error)
    this.#end()
  }

  #end(): void {
    if (this.#isDone) return
    this.#isDone = true
    clearTimeout(this.#timer)
    this.#socket?.close()
    for (const done of this.#onDone) done()
  }

  drop(): void {
    this.#end()
  }

  finish(): Promise<void> {
    if (this.#isDone) return Promise.resolve()
    this.#isFlushing = true
    const done = new Promise<void>((resolve) => this.#onDone.push(resolve))
    if (this.#timer !== undefined) {
      clearTimeout(this.#timer)
      this.#timer = undefined
      this.#next()
    }
    return done
  }
}
