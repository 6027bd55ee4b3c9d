// Where the bytes come from: captures that were kept, or one that is made now.

import { once } from 'node:events'

import { painterFor } from '@tsq/daemon/command'

import { readFileInto, readStreamInto } from '../capture/input.ts'
import { DEFAULT_INTERFACE, LiveCapture } from '../capture/live.ts'
import { PartError, readMerged } from '../capture/merged.ts'
import { Proxy } from '../capture/proxy.ts'
import { counted, size } from '../show/units.ts'
import type { Totals } from '../show/view.ts'
import type { Sniffer } from '../sniffer.ts'
import { portsOf, type SniffOptions } from './options.ts'

const TICK_MS = 100

type LiveValues = Pick<SniffOptions, 'interface' | 'bpf' | 'headersOnly' | 'forMs' | 'ports'>

/** Called after each piece of a capture. Returns what to wait for, when somebody is slower. */
export type AfterPiece = (totals: Totals) => Promise<void> | undefined

/** Reads captures or captures itself, and says on standard error how that goes. */
export class Reading {
  readonly #program: string
  readonly #sniffer: Sniffer
  readonly #afterPiece: AfterPiece
  readonly #signal: AbortSignal
  #live: LiveCapture | undefined

  /** @param program what its messages begin with */
  constructor(program: string, sniffer: Sniffer, afterPiece: AfterPiece, signal: AbortSignal) {
    this.#program = program
    this.#sniffer = sniffer
    this.#afterPiece = afterPiece
    this.#signal = signal
  }

  get totals(): Totals {
    const { packets, bytes, lost } = this.#sniffer.packets
    return { packets, bytes, lost: lost + (this.#live?.lost ?? 0) }
  }

  /** Several captures at once, by time. @param ahead by how much the clocks of some were ahead, in microseconds */
  async files(paths: readonly string[], ahead: ReadonlyMap<string, number>): Promise<void> {
    const sniffer = this.#sniffer
    try {
      await readMerged(
        paths.map((path) => ({ path, ahead: ahead.get(path) ?? 0 })),
        {
          sink: sniffer.packets,
          onPart: (part) => sniffer.goOnWith(part),
          onEnd: (part, cutOff) => this.#sayCutOff(paths[part]!, cutOff),
          afterPiece: this.#onPiece,
          signal: this.#signal,
        },
      )
    } catch (error) {
      throw error instanceof PartError ? readError(error.path, error.cause) : error
    }
  }

  async file(path: string): Promise<void> {
    const reader = this.#sniffer.newReader()
    // Standard input may be a live capture elsewhere, with nothing to say for a while.
    const timer = path === '-' ? setInterval(() => void this.#onPiece(), TICK_MS) : undefined
    try {
      if (path === '-') await readStreamInto(reader, process.stdin, this.#onPiece, this.#signal)
      else await readFileInto(reader, path, this.#onPiece, this.#signal)
      this.#sayCutOff(path, this.#signal.aborted ? 0 : reader.end())
    } catch (error) {
      throw readError(path, error)
    } finally {
      clearInterval(timer)
    }
  }

  /** Passes connections on to nsqd, and hears them. */
  async proxy(
    { proxy: listen, proxyTo: to, forMs }: Pick<SniffOptions, 'proxy' | 'proxyTo' | 'forMs'>,
    stop: AbortController,
  ): Promise<void> {
    const { packets, onConnection } = this.#sniffer
    await using proxy = await Proxy.start({
      listen,
      to,
      onConnection,
      onBytes: (bytes) => {
        packets.packets++
        packets.bytes += bytes
      },
      onFailure: (error) => this.#say(`no nsqd at ${to}: ${error.message}`),
    })
    this.#say(`clients may connect to ${proxy.address}, in place of ${to}; Ctrl-C ends it`)
    const timer = setInterval(() => void this.#onPiece(), TICK_MS)
    if (forMs > 0) setTimeout(() => stop.abort(), forMs).unref()
    if (!this.#signal.aborted) await once(this.#signal, 'abort')
    clearInterval(timer)
  }

  async live(values: LiveValues, stop: AbortController): Promise<void> {
    const name = values.interface || DEFAULT_INTERFACE
    const ports = portsOf(values).nsqd.map((port) => `tcp port ${port}`)
    const filter = values.bpf || ports.join(' or ')
    const live = await LiveCapture.start({
      interface: name,
      filter,
      headersOnly: values.headersOnly,
    })
    this.#live = live
    this.#say(`${live.program} captures "${filter}" on ${name}; Ctrl-C ends it`)
    const timer = setInterval(() => {
      this.#sniffer.tick(Date.now() * 1_000)
      void this.#onPiece()
    }, TICK_MS)
    const end = (): void => live.stop()
    this.#signal.addEventListener('abort', end)
    if (values.forMs > 0) setTimeout(() => stop.abort(), values.forMs).unref()
    try {
      // It ends by itself, and so everything that was captured is read.
      const never = new AbortController().signal
      await readStreamInto(this.#sniffer.newReader(), live.output, this.#onPiece, never)
      await live.ended
    } finally {
      clearInterval(timer)
      live.stop()
    }
  }

  /** Says what was captured, and what is wrong with it. */
  report(): void {
    const { packets, bytes, lost } = this.totals
    if (this.#live !== undefined) this.#say(`${counted(packets, 'packet')}, ${size(bytes)}`)
    if (this.#live !== undefined && !this.#signal.aborted) {
      this.#say(`${this.#live.program} ended by itself: ${this.#live.lastWords}`)
      process.exitCode = 1
    }
    const { wrongSums } = this.#sniffer
    if (wrongSums > 0) {
      this.#say(`${counted(wrongSums, 'packet')} passed over: their checksums are wrong`)
    }
    if (lost > 0) {
      const text = `${counted(lost, 'packet')} lost by the capture: counts are too low`
      this.#say(painterFor(process.stderr)(text, 'red'))
    }
  }

  readonly #onPiece = (): Promise<void> | undefined => this.#afterPiece(this.totals)

  #sayCutOff(path: string, bytes: number): void {
    if (bytes > 0) this.#say(`${path} ends in the middle of a packet; all before that was read`)
  }

  #say(text: string): void {
    process.stderr.write(`${this.#program}: ${text}\n`)
  }
}

function readError(path: string, error: unknown): Error {
  const { code, message } = error as NodeJS.ErrnoException
  const reason = code === 'ENOENT' ? 'there is no such file' : message
  return new Error(`${path}: ${reason}`, { cause: error })
}
