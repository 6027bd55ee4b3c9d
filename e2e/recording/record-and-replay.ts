// Records live traffic and replays it into one nsqd, two mirrored ones, and two that share it. Nothing may be missing.

import { type ChildProcessByStdio, spawn } from 'node:child_process'
import { once } from 'node:events'
import type { Readable } from 'node:stream'
import { setTimeout as sleep } from 'node:timers/promises'

import { type DaemonProcess, NsqdProcess, scriptOf, TempFolder } from '@tsq/testing'

import { type Bodies, takeAll } from './bodies.ts'
import { publishAll, TOPIC } from './publisher.ts'

const TSQ = scriptOf('tsq')
const AWAY_MS = 500

export interface RunOptions {
  readonly publishes: number
  /** How long the live run takes, at least. */
  readonly seconds: number
  readonly speeds: readonly string[]
  readonly placements?: readonly Placement[]
  readonly seed: number
  readonly note: (text: string) => void
}

interface Placement {
  readonly name: string
  readonly targets: number
  readonly distribution: 'mirror' | 'split'
  /** The first target is killed in the middle, and comes back. */
  readonly isKilled?: boolean
}

export const PLACEMENTS = {
  one: { name: 'one target', targets: 1, distribution: 'mirror' },
  mirrored: { name: 'two mirrored', targets: 2, distribution: 'mirror' },
  shared: { name: 'two that share', targets: 2, distribution: 'split' },
  killed: { name: 'one, killed', targets: 1, distribution: 'mirror', isKilled: true },
  mirroredAndKilled: {
    name: 'two mirrored, one killed',
    targets: 2,
    distribution: 'mirror',
    isKilled: true,
  },
} as const satisfies Readonly<Record<string, Placement>>

/** One of our commands. */
class Command {
  output = ''
  readonly #child: ChildProcessByStdio<null, Readable, Readable>
  readonly #closed: Promise<unknown[]>

  constructor(...words: readonly string[]) {
    const child = spawn(process.execPath, [TSQ, ...words], { stdio: ['ignore', 'pipe', 'pipe'] })
    this.#child = child
    for (const stream of [child.stdout, child.stderr]) {
      stream.on('data', (bytes: Buffer) => (this.output += bytes.toString()))
    }
    this.#closed = once(child, 'close')
  }

  async saying(text: string): Promise<void> {
    while (!this.output.includes(text)) {
      if (this.#child.exitCode !== null) throw new Error(this.output)
      await Promise.race([once(this.#child.stderr, 'data'), this.#closed])
    }
  }

  stop(): void {
    this.#child.kill('SIGINT')
  }

  /** @throws unless its exit code is 0 */
  async done(): Promise<string> {
    const [code] = (await this.#closed) as [number | null]
    if (code !== 0) throw new Error(`exit code ${code}\n${this.output}`)
    return this.output
  }
}

/** @throws if a target lacks messages, or has more than the replay reports */
export async function recordAndReplay(options: RunOptions): Promise<void> {
  const { speeds, placements = Object.values(PLACEMENTS), note } = options
  using folder = new TempFolder('recording')
  const file = folder.at('live.tsqrec')
  const published = await record(options, file)
  for (const speed of speeds) {
    for (const placement of placements) await play(file, speed, placement, published, note)
  }
}

async function record(options: RunOptions, file: string): Promise<Bodies> {
  const { publishes, seconds, seed, note } = options
  await using source = await NsqdProcess.start()
  const recorder = await Recorder.start(source, file)
  const pauseMs = (1_000 * seconds * 8) / publishes
  const published = await publishAll(source, publishes, pauseMs, seed)
  note(`recorded ${await recorder.end(published.total)} messages`)
  return published
}

/** `tsq record`, capturing the publishes to an nsqd. */
class Recorder {
  readonly #command: Command

  private constructor({ tcpPort, httpPort }: DaemonProcess, file: string) {
    this.#command = new Command('record', `--port=${tcpPort},${httpPort}`, `--output=${file}`)
  }

  static async start(nsqd: DaemonProcess, file: string): Promise<Recorder> {
    const recorder = new Recorder(nsqd, file)
    await recorder.#command.saying('captures')
    return recorder
  }

  /** @throws if it recorded a different number of messages, unless losses are allowed and it reported them */
  async end(expected: number, mayMiss = false): Promise<number> {
    this.#command.stop()
    const output = await this.#command.done()
    const [, messages = ''] = /([\d,]+) messages,/.exec(output) ?? []
    const recorded = Number(messages.replaceAll(',', ''))
    const isMissing = mayMiss && output.includes('dropped by the capture')
    if (recorded !== expected && !isMissing)
      throw new Error(`${expected} messages were published\n${output}`)
    return recorded
  }
}

async function play(
  file: string,
  speed: string,
  { name, targets, distribution, isKilled = false }: Placement,
  published: Bodies,
  note: (text: string) => void,
): Promise<void> {
  using folder = new TempFolder('watched')
  const nodes: NsqdProcess[] = []
  try {
    while (nodes.length < targets) nodes.push(await NsqdProcess.start({ keepsPorts: true }))
    // A killed target receives some publishes that it does not store.
    const watched = isKilled ? [] : nodes
    const watchers = await Promise.all(
      watched.map((node, index) => Recorder.start(node, folder.at(`${index}.tsqrec`))),
    )
    const to = nodes.map((node) => `--to=${node.tcpAddress}`)
    const replay = new Command(
      'replay',
      ...to,
      `--targets=${distribution}`,
      `--speed=${speed}`,
      file,
    )
    const [output] = await Promise.all([
      replay.done(),
      isKilled ? killOnce(nodes[0]!, published.total / 4) : undefined,
    ])
    const found = await Promise.all(nodes.map((nsqd) => takeAll(nsqd, TOPIC)))
    await Promise.all(
      watchers.map((watcher, index) => watcher.end(found[index]!.total, speed === 'max')),
    )
    const twice = maybeTwiceIn(output)
    const copies =
      distribution === 'mirror' ? found : [found.reduce((all, bodies) => all.with(bodies))]
    const [late = ''] = /late: .*/.exec(output) ?? []
    const extra = copies.reduce((sum, { total }) => sum + total - published.total, 0)
    note(`${name} at ${speed}: ${extra} extra, ${twice} maybe twice; ${late}`)
    const missing = copies.reduce((sum, bodies) => sum + published.missingIn(bodies), 0)
    if (missing > 0 || extra > twice) {
      throw new Error(`${missing} messages are missing, ${extra} are there twice\n${output}`)
    }
  } finally {
    for (const node of nodes) await node[Symbol.asyncDispose]()
  }
}

/** The last column of a replay's table. */
function maybeTwiceIn(output: string): number {
  return [...output.matchAll(/^127\.0\.0\.1:.* ([\d,]+)$/gm)].reduce(
    (sum, [, count = '']) => sum + Number(count.replaceAll(',', '')),
    0,
  )
}

/** Kills an nsqd when it has the given number of messages, and restarts it a little later. */
async function killOnce(node: NsqdProcess, messages: number): Promise<void> {
  await untilSome(node, messages)
  await node.end('SIGKILL')
  await sleep(AWAY_MS)
  await node.restart()
}

async function untilSome(nsqd: DaemonProcess, messages: number): Promise<void> {
  for (;;) {
    const stats = await nsqd.get(`/stats?format=json&topic=${TOPIC}`)
    if (Number(/"message_count":(\d+)/.exec(stats)?.[1] ?? 0) >= messages) return
    await sleep(10)
  }
}
