// Live captures. Another program captures, since that needs rights that this one shouldn't have; it writes what it sees to a pipe.

import { type ChildProcessByStdio, spawn } from 'node:child_process'
import { networkInterfaces } from 'node:os'
import type { Readable } from 'node:stream'

/** nsqd on the same machine is most often talked to over this. Linux captures on all interfaces at once. */
export const DEFAULT_INTERFACE = process.platform === 'linux' ? 'any' : 'lo0'

const WHOLE_PACKETS = 262_144
/** IP and TCP headers with their options, and the start of a command. */
const HEADERS = 128
/** Larger ones make tcpdump start slowly. */
const RING_KIB = 64 << 10
const ASK_FOR_DROPS_MS = 10_000
const MAX_WORDS = 2_000

export interface LiveOptions {
  readonly interface: string
  /** What to capture, in the language of tcpdump. */
  readonly filter: string
  readonly headersOnly: boolean
  /** The command to name in advice, such as `tsq sniff`. */
  readonly command: string
}

/** Nothing can be captured here. The text says why, and which command mends it. */
export class LiveCaptureError extends Error {
  override readonly name = 'LiveCaptureError'
}

type Child = ChildProcessByStdio<null, Readable, Readable>

interface Program {
  readonly name: string
  readonly args: (options: LiveOptions) => readonly string[]
  /** What it says when it captures. */
  readonly ready: RegExp
  /** Whether it says on SIGUSR1 how much it lost. */
  readonly tellsDrops: boolean
}

const PROGRAMS: readonly Program[] = [
  {
    name: 'tcpdump',
    args: ({ interface: name, filter, headersOnly }) => [
      ...`-w - -U -n -B ${RING_KIB} -s ${snapLength(headersOnly)}`.split(' '),
      ...modeFor(name),
      '-i',
      name,
      filter,
    ],
    ready: /listening on /,
    tellsDrops: process.platform === 'linux',
  },
  {
    name: 'dumpcap',
    args: ({ interface: name, filter, headersOnly }) => [
      ...`-w - -q -s ${snapLength(headersOnly)}`.split(' '),
      ...modeFor(name),
      '-i',
      name,
      '-f',
      filter,
    ],
    ready: /^File: /m,
    tellsDrops: false,
  },
]

/** A bridge or a mirror port shows other machines' traffic only in promiscuous mode, which `any` does not have. */
function modeFor(name: string): readonly string[] {
  return name === DEFAULT_INTERFACE ? ['-p'] : []
}

function snapLength(headersOnly: boolean): number {
  return headersOnly ? HEADERS : WHOLE_PACKETS
}

export class LiveCapture {
  readonly program: string
  /** A capture, in pcap or pcapng. */
  readonly output: Readable
  /** The program has ended, and said all it had to say. */
  readonly ended: Promise<void>
  readonly #child: Child
  #words = ''
  #timer: NodeJS.Timeout | undefined

  private constructor({ name, args }: Program, options: LiveOptions) {
    // Ctrl-C in a terminal must not reach it: what it has not read by then would be lost.
    const child = spawn(name, args(options), { stdio: ['ignore', 'pipe', 'pipe'], detached: true })
    this.program = name
    this.output = child.stdout
    this.#child = child
    this.ended = new Promise((resolve) => {
      // The error of a program that isn't there comes without an end.
      child.once('error', () => resolve())
      child.once('close', () => resolve())
    })
    child.stderr.on('data', (text: Buffer) => {
      this.#words = (this.#words + text.toString()).slice(-MAX_WORDS)
    })
  }

  /**
   * Starts the first program that can capture here.
   *
   * @throws {LiveCaptureError} when none can
   */
  static async start(options: LiveOptions): Promise<LiveCapture> {
    const refusals: string[] = []
    for (const program of PROGRAMS) {
      const live = new LiveCapture(program, options)
      if (await live.#begins(program)) return live
      if (live.#child.pid !== undefined) refusals.push(`${program.name}: ${live.lastWords}`)
    }
    throw new LiveCaptureError(advice(options, refusals))
  }

  /** Packets that were dropped on the way to the program, as far as it has said so. */
  get lost(): number {
    const last = (by: string): number => {
      const counts = [...this.#words.matchAll(new RegExp(`(\\d+) packets? dropped by ${by}`, 'g'))]
      return Number(counts.at(-1)?.[1] ?? 0)
    }
    return last('kernel') + last('interface')
  }

  /** What went wrong, or what it said at last. */
  get lastWords(): string {
    return reasonIn(this.#words)
  }

  /** The program ends, and so does its output. */
  stop(): void {
    clearInterval(this.#timer)
    this.#child.kill('SIGINT')
  }

  async #begins({ ready, tellsDrops }: Program): Promise<boolean> {
    const isReady = new Promise<boolean>((resolve) => {
      this.#child.stderr.on('data', () => ready.test(this.#words) && resolve(true))
    })
    const begins = await Promise.race([isReady, this.ended.then(() => ready.test(this.#words))])
    if (begins && tellsDrops) {
      this.#timer = setInterval(() => this.#child.kill('SIGUSR1'), ASK_FOR_DROPS_MS).unref()
    }
    return begins
  }
}

/** The line that says what is wrong. */
function reasonIn(words: string): string {
  const lines = words.split('\n').map((line) => line.replace(/^(tcpdump|dumpcap): /, '').trim())
  const reason = lines.find((line) => /permi|No such|syntax|error|can't|couldn't/i.test(line))
  return reason ?? lines.find((line) => line !== '') ?? 'no error message'
}

function advice(
  { interface: name, filter, command }: LiveOptions,
  refusals: readonly string[],
): string {
  if (refusals.length === 0) {
    const install =
      process.platform === 'linux' ? 'apt-get install tcpdump' : 'brew install tcpdump'
    return `live capture needs tcpdump, which is not installed: ${install}`
  }
  const why = refusals.join('; ')
  if (/No such device|no device named/i.test(why)) {
    const known = new Set([...Object.keys(networkInterfaces()), DEFAULT_INTERFACE])
    return `no such interface "${name}"; try -i=${[...known].join(', -i=')}`
  }
  if (!/permi|not allowed|privilege/i.test(why)) return `cannot capture: ${why}`
  if (process.getuid?.() === 0) {
    return 'this container is not permitted to capture: start it with --cap-add=NET_RAW, or capture on the host'
  }
  return `this user is not permitted to capture; run: sudo tcpdump -i ${name} -U -w - '${filter}' | ${command} -`
}
