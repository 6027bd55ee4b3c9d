// From files, a pipe, a live capture or a proxy to events or exchanges. Every command reads its traffic through this.

import { once } from 'node:events'
import { PassThrough } from 'node:stream'

import type { CaptureAccount } from '../account.ts'
import { MissingProgramError } from '../capture/decompress.ts'
import { Input } from '../capture/input.ts'
import { DEFAULT_INTERFACE, LiveCapture } from '../capture/live.ts'
import { firstTimeIn, type Part, readMerged } from '../capture/merged.ts'
import { Proxy } from '../capture/proxy.ts'
import { kernelFilter, type Narrowing, portFilter } from '../filter/kernel-filter.ts'
import { counted } from '../show/units.ts'
import type { Totals } from '../show/view.ts'
import { type Listener, Sniffer } from '../sniffer.ts'
import { accountLines, type CaptureSetup, EXPLANATIONS, whyNoMessages } from './account-report.ts'
import { readKeyLog } from './key-log-file.ts'
import { KnownClients } from './known-clients.ts'
import {
  checkProxyTarget,
  clocksAhead,
  type DecodingValues,
  type LiveValues,
  portsOf,
} from './options.ts'
import { packetProblems } from './packet-problems.ts'

const US_PER_MS = 1_000
const TICK_MS = 100
/** tcpdump buffers packets for up to a second, and discards them when it is stopped. */
const LAST_PACKETS_MS = 1_200
/** How long a stopped capture waits for a consumer that is behind. */
const MAX_CATCH_UP_MS = 30_000
/**
 * A pipe's clock may be another machine's, so its time is the last packet's plus the silence since. That starts after a
 * delay and stops early: a stalled pipe must not cause holes and timeouts.
 */
const MIN_QUIET_MS = 1_000
const MAX_QUIET_MS = 4_000
/** A piped capture whose first packet is this recent is live. */
const RECENT_MS = 300_000

export interface PipelineOptions {
  /** As typed, such as `tsq sniff`. */
  readonly command: string
  readonly values: DecodingValues
  /** How much of each body the listener needs. */
  readonly keptBytes: number
  /** For the protocol in `values`. */
  readonly listener: Listener
  /** Called after each piece, and periodically, with the capture's time. Returns a promise to slow the input. */
  readonly onProgress: (now: number) => Promise<void> | undefined
  readonly warn: (text: string) => void
  /** Stops a pipe, a live capture or a proxy after this time; 0 for never. */
  readonly forMs?: number
  /** Whether to ask the local nsqd for the names in live traffic, unless an nsqd is given. */
  readonly needsNames?: boolean
  readonly ownClientId?: string | undefined
  /** Treats the two sides of a NAT as separate connections. */
  readonly keepsNatCopies?: boolean | undefined
}

export interface LiveRequest extends LiveValues {
  readonly headersOnly?: boolean
  /** Narrows the capture filter. */
  readonly filter?: Narrowing | undefined
}

export class Pipeline {
  readonly #options: PipelineOptions
  readonly #sniffer: Sniffer
  readonly #known = new KnownClients()
  readonly #stop = new AbortController()
  #source: CaptureSetup['source'] = 'files'
  #live: LiveCapture | undefined
  #isStream = false
  #hasEnded = false
  /** Whether part of the input could not be read, or the capture program exited by itself. */
  #hasFailed = false
  #lastPieceMs = 0
  /** Set while the consumer is slower than the input. */
  #waiting: Promise<void> | undefined

  constructor(options: PipelineOptions) {
    const { values, keptBytes, ownClientId, keepsNatCopies, listener } = options
    this.#options = options
    this.#sniffer = new Sniffer(
      {
        ports: portsOf(values),
        keptBytes,
        ownClientId,
        keepsNatCopies,
        decapsulate: values.decapsulate,
        verifiesChecksums: values.verifiesChecksums,
        findClient: (connection) => this.#known.find(connection),
      },
      listener,
    )
  }

  get account(): CaptureAccount {
    return this.#sniffer.account
  }

  get totals(): Totals {
    const { packets, bytes, lost } = this.#sniffer.packets
    return { packets, bytes, lost: lost + (this.#live?.lost ?? 0), account: this.account }
  }

  /** Ends the input. A stream is first given time to deliver what was already captured. */
  stop(): void {
    const stoppedMs = Date.now()
    if (this.#isStream) setTimeout(() => this.#abortOnceRead(stoppedMs), LAST_PACKETS_MS).unref()
    else this.abort()
  }

  /** While the consumer is behind, packets wait in the kernel or the pipe, and ending the input would discard them. */
  #abortOnceRead(stoppedMs: number): void {
    if (this.#stop.signal.aborted || this.#hasEnded) return
    const isWaiting = this.#waiting !== undefined
    const isQuiet = !isWaiting && performance.now() - this.#lastPieceMs >= LAST_PACKETS_MS
    const hasReadAll = isQuiet || this.#sniffer.packets.lastAt >= stoppedMs * US_PER_MS
    const isOver = Date.now() - stoppedMs > MAX_CATCH_UP_MS
    // The packets of a pipe may have any time, so it is not known when they have caught up.
    if (this.#source === 'live' && !hasReadAll && !isOver) {
      setTimeout(() => this.#abortOnceRead(stoppedMs), TICK_MS).unref()
      return
    }
    if (!hasReadAll && (isOver || isWaiting))
      this.account.addProblem('stopped before everything that was captured had been read')
    this.abort()
  }

  /** Ends the input at once. */
  abort(): void {
    this.#stop.abort()
  }

  /** Reads captures, merged by time. @throws {Error} if none of them can be read */
  async readFiles(inputs: readonly Input[]): Promise<void> {
    const { signal } = this.#stop
    const close = (): Promise<unknown> => Promise.all(inputs.map((input) => input.close()))
    signal.addEventListener('abort', () => void close())
    this.#isStream = inputs.some(({ isStream }) => isStream)
    try {
      await this.#run(this.#isStream, async () => {
        const parts = await this.#partsOf(inputs)
        await this.#lookUpNames(parts.some(isLivePipe))
        await this.#read(parts, signal)
        if (signal.aborted && !this.#isStream)
          this.account.addProblem('stopped before the end of the input')
      })
    } finally {
      await close()
    }
    const { unknownLinks, packets } = this.#sniffer.packets
    if (unknownLinks.size > 0) this.#hasFailed = true
    if (packets > 0 && unknownLinks.values().reduce((sum, n) => sum + n, 0) === packets) {
      throw new Error(this.account.problems.join('; '))
    }
  }

  /** Captures, or runs the proxy, until it is stopped. */
  async readLive(request: LiveRequest): Promise<void> {
    if (request.proxy !== '') checkProxyTarget(this.#options.values.protocol, request.proxyTo)
    this.#source = request.proxy === '' ? 'live' : 'proxy'
    await this.#run(true, () =>
      request.proxy === '' ? this.#capture(request) : this.#proxy(request),
    )
  }

  /** Why the traffic has no messages. */
  whyNoMessages(): string {
    const { values } = this.#options
    const setup = { protocol: values.protocol, ports: portsOf(values).nsqd, source: this.#source }
    return whyNoMessages(this.#sniffer, setup)
  }

  /** Prints the account. Returns false if the command must fail. */
  report(): boolean {
    const { warn, values } = this.#options
    const { badChecksums } = this.#sniffer
    // Their bytes were retransmitted, or count as missing.
    if (badChecksums > 0) warn(`${counted(badChecksums, 'packet')} with a wrong checksum skipped`)
    for (const line of accountLines(this.account, this.totals.packets, values.protocol)) warn(line)
    return !this.#hasFailed && (this.account.isComplete || !values.isStrict)
  }

  async #run(isOpenEnded: boolean, read: () => Promise<void>): Promise<void> {
    const { values, warn } = this.#options
    using _ = this.#known
    if (values.tlsKeyLog !== '') readKeyLog(this.#sniffer.keyLog, values.tlsKeyLog, isOpenEnded)
    const warned = new Set<string>()
    // Warn at once, instead of after an hour of recording.
    this.account.onOpaque = (encoding) => {
      if (isOpenEnded && !warned.has(encoding)) warn(`a connection is ${EXPLANATIONS[encoding]}`)
      warned.add(encoding)
    }
    const timer = isOpenEnded ? setInterval(() => this.#tick(), TICK_MS) : undefined
    if (this.#isStream) this.#startClock()
    try {
      await read()
    } finally {
      clearInterval(timer)
      this.#hasEnded = true
    }
    this.#sniffer.end()
    for (const text of packetProblems(this.#sniffer, this.totals.lost, values.protocol))
      this.account.addProblem(text)
  }

  #startClock(): void {
    const { forMs = 0 } = this.#options
    if (forMs > 0) setTimeout(() => this.stop(), forMs).unref()
  }

  /** Leaves out the captures that cannot be read at all. */
  async #partsOf(inputs: readonly Input[]): Promise<Part[]> {
    const { values, command } = this.#options
    const clocks = clocksAhead(
      values.clocksAhead,
      inputs.map(({ path }) => path),
    )
    const parts: Part[] = []
    const failures: string[] = []
    for (const input of inputs) {
      try {
        parts.push({ input, firstAt: await firstTimeIn(input), ahead: clocks.get(input.path) ?? 0 })
      } catch (error) {
        if (error instanceof MissingProgramError) throw error.forInput(input.path, command)
        if (!this.#stop.signal.aborted) failures.push(`${input.path}: ${(error as Error).message}`)
      }
    }
    if (parts.length === 0 && failures.length > 0) throw new Error(failures.join('; '))
    for (const failure of failures) this.#fail(`${failure}; skipped`)
    return parts
  }

  #read(parts: readonly Part[], signal: AbortSignal): Promise<void> {
    return readMerged(parts, {
      sink: this.#sniffer.packets,
      onPart: (index) => this.#sniffer.setPart(index),
      onDamage: ({ input }, reason) =>
        this.#fail(`${input.path}: ${reason}; read up to that point`),
      onCutOff: ({ input }) =>
        this.account.addProblem(
          `${input.path}: ends in the middle of a packet; read up to that point`,
        ),
      afterPiece: () => {
        this.#lastPieceMs = performance.now()
        return this.#progress(this.#sniffer.packets.lastAt)
      },
      signal,
    })
  }

  async #capture(request: LiveRequest): Promise<void> {
    const { values, command, warn } = this.#options
    const name = request.interface || DEFAULT_INTERFACE
    const ports = portsOf(values).nsqd
    const filter = request.bpf || kernelFilter(ports, request.filter, values.decapsulate)
    const shown = request.bpf || portFilter(ports, request.filter, values.decapsulate)
    const headersOnly = request.headersOnly === true
    const live = await LiveCapture.start({ interface: name, filter, headersOnly, command })
    const { signal } = this.#stop
    this.#live = live
    this.#isStream = true
    signal.addEventListener('abort', () => live.stop())
    try {
      if (signal.aborted) live.stop()
      // Node discards the unread output of a program that has exited.
      const input = Input.of(live.program, live.output.pipe(new PassThrough()))
      // Only now: a client that connects after the lookup is captured from its start.
      await this.#lookUpNames(true)
      warn(`${live.program} captures "${shown}" on ${name}; press Ctrl-C to stop`)
      this.#startClock()
      // The output ends when the program does, so everything that it captured is read.
      await this.#read([{ input, firstAt: 0, ahead: 0 }], new AbortController().signal)
      live.stop()
      await live.ended
    } finally {
      live.stop()
    }
    if (!signal.aborted) this.#fail(`${live.program} exited early: ${live.errorLine}`)
  }

  /** Adds a problem that fails the command even without `--strict`. */
  #fail(problem: string): void {
    this.#hasFailed = true
    this.account.addProblem(problem)
  }

  async #proxy({ proxy: listen, proxyTo: to }: LiveRequest): Promise<void> {
    const { warn, values } = this.#options
    const server = values.protocol === 'nsq' ? 'nsqd' : 'the server'
    const { packets, onConnection } = this.#sniffer
    await using proxy = await Proxy.start({
      listen,
      to,
      onConnection,
      onBytes: (bytes) => {
        packets.packets++
        packets.bytes += bytes
      },
      onFailure: (error) => warn(`cannot connect to ${server} at ${to}: ${error.message}`),
    })
    warn(`clients may connect to ${proxy.address}, which forwards to ${to}; press Ctrl-C to stop`)
    this.#startClock()
    if (!this.#stop.signal.aborted) await once(this.#stop.signal, 'abort')
  }

  #lookUpNames(isLive: boolean): Promise<void> {
    const { values, needsNames = false, warn } = this.#options
    if (values.protocol !== 'nsq') return Promise.resolve()
    const isGuessed = values.nsqdHttpAddresses.length === 0
    // nsqd's HTTP port usually follows its TCP port.
    const ports = portsOf(values).nsqd.filter((port, _, all) => !all.includes(port - 1))
    const local = isLive && needsNames ? ports.map((port) => `127.0.0.1:${port + 1}`) : []
    const addresses = isGuessed ? local : values.nsqdHttpAddresses
    const onUpdate = (): void => this.#sniffer.refreshNames()
    return this.#known.start({ addresses, isGuessed, onUpdate, warn })
  }

  #tick(): void {
    if (this.#waiting !== undefined) return
    const quietMs = performance.now() - this.#lastPieceMs
    const { lastAt } = this.#sniffer.packets
    let now = lastAt
    // While packets arrive, they advance the time themselves, and they may be far behind the clock.
    if (this.#source === 'proxy') now = Date.now() * US_PER_MS
    else if (this.#source === 'live' && quietMs >= MIN_QUIET_MS) now = Date.now() * US_PER_MS
    else if (quietMs >= MIN_QUIET_MS) now += Math.floor(Math.min(quietMs, MAX_QUIET_MS) * US_PER_MS)
    this.#sniffer.tick(now)
    void this.#progress(now)
  }

  #progress(now: number): Promise<void> | undefined {
    const waiting = this.#options.onProgress(now)?.finally(() => {
      this.#waiting = undefined
      this.#lastPieceMs = performance.now()
    })
    this.#waiting ??= waiting
    return this.#waiting
  }
}

function isLivePipe({ input, firstAt }: Part): boolean {
  return input.isStream && Math.abs(Date.now() - firstAt / US_PER_MS) < RECENT_MS
}
