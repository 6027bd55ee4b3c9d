// Live capture. tcpdump or dumpcap captures into a pipe, so that this process needs no capture privileges.

import { type ChildProcessByStdio, spawn } from 'node:child_process'
import { networkInterfaces } from 'node:os'
import type { Readable } from 'node:stream'

/** A local nsqd is usually reached over loopback. Linux can capture on all interfaces at once. */
export const DEFAULT_INTERFACE = process.platform === 'linux' ? 'any' : 'lo0'

const WHOLE_PACKETS = 262_144
/** IP and TCP headers with their options, and the start of a command. */
const HEADERS = 128
/** Larger ones make tcpdump start slowly. */
const RING_KIB = 64 << 10
const DROP_POLL_MS = 10_000
const MAX_STDERR_CHARS = 2_000

export interface LiveOptions {
  readonly interface: string
  /** A capture filter in pcap-filter syntax. */
  readonly filter: string
  readonly headersOnly: boolean
  /** The command to name in advice, such as `tsq sniff`. */
  readonly command: string
}

/** The capture could not start. The message says why, and how to fix it. */
class LiveCaptureError extends Error {
  override readonly name = 'LiveCaptureError'
}

type Child = ChildProcessByStdio<null, Readable, Readable>

interface Program {
  readonly name: string
  readonly args: (options: LiveOptions) => readonly string[]
  /** Matches its standard error once it is capturing. */
  readonly ready: RegExp
  /** Whether it prints its drop counts on SIGUSR1. */
  readonly reportsDrops: boolean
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
    reportsDrops: process.platform === 'linux',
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
    reportsDrops: false,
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
  /** Resolves when the program has exited and its output is closed. */
  readonly ended: Promise<void>
  readonly #child: Child
  #stderr = ''
  #timer: NodeJS.Timeout | undefined

  private constructor({ name, args }: Program, options: LiveOptions) {
    // Detached, so that Ctrl-C does not reach it: packets that it has not read yet would be lost.
    const child = spawn(name, args(options), { stdio: ['ignore', 'pipe', 'pipe'], detached: true })
    this.program = name
    this.output = child.stdout
    this.#child = child
    this.ended = new Promise((resolve) => {
      // A missing program emits only `error`.
      child.once('error', () => resolve())
      child.once('close', () => resolve())
    })
    child.stderr.on('data', (text: Buffer) => {
      this.#stderr = (this.#stderr + text.toString()).slice(-MAX_STDERR_CHARS)
    })
  }

  /**
   * Starts the first program that can capture here.
   *
   * @throws {LiveCaptureError} when none can
   */
  static async start(options: LiveOptions): Promise<LiveCapture> {
    const failures: string[] = []
    for (const program of PROGRAMS) {
      const live = new LiveCapture(program, options)
      if (await live.#waitUntilReady(program)) return live
      if (live.#child.pid !== undefined) failures.push(`${program.name}: ${live.errorLine}`)
    }
    throw new LiveCaptureError(advice(options, failures))
  }

  /** Packets dropped by the kernel or the interface, as last reported by the program. */
  get lost(): number {
    const last = (by: string): number => {
      const counts = [...this.#stderr.matchAll(new RegExp(`(\\d+) packets? dropped by ${by}`, 'g'))]
      return Number(counts.at(-1)?.[1] ?? 0)
    }
    return last('kernel') + last('interface')
  }

  /** The most relevant line of its standard error. */
  get errorLine(): string {
    return reasonIn(this.#stderr)
  }

  /** Stops the program, which ends `output`. */
  stop(): void {
    clearInterval(this.#timer)
    this.#child.kill('SIGINT')
  }

  async #waitUntilReady({ ready, reportsDrops }: Program): Promise<boolean> {
    const isReady = new Promise<boolean>((resolve) => {
      this.#child.stderr.on('data', () => ready.test(this.#stderr) && resolve(true))
    })
    const hasStarted = await Promise.race([
      isReady,
      this.ended.then(() => ready.test(this.#stderr)),
    ])
    if (hasStarted && reportsDrops) {
      this.#timer = setInterval(() => this.#child.kill('SIGUSR1'), DROP_POLL_MS).unref()
    }
    return hasStarted
  }
}

/** Prefers a line that looks like an error, and falls back to the first one. */
function reasonIn(stderr: string): string {
  const lines = stderr.split('\n').map((line) => line.replace(/^(tcpdump|dumpcap): /, '').trim())
  const reason = lines.find((line) => /permi|No such|syntax|error|can't|couldn't/i.test(line))
  return reason ?? lines.find((line) => line !== '') ?? 'no error message'
}

function advice(
  { interface: name, filter, command }: LiveOptions,
  failures: readonly string[],
): string {
  if (failures.length === 0) {
    const install =
      process.platform === 'linux' ? 'apt-get install tcpdump' : 'brew install tcpdump'
    return `live capture needs tcpdump, which is not installed: ${install}`
  }
  const why = failures.join('; ')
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
