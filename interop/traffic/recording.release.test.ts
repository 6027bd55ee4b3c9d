// Traffic from third-party clients to NSQ's own nsqd is counted and recorded from the wire, and replayed into ours.

import assert from 'node:assert/strict'
import { execFile, spawn } from 'node:child_process'
import { once } from 'node:events'
import { test } from 'node:test'
import { promisify } from 'node:util'

import { Client, type NsqdProcess, scriptOf, TempFolder, whyNoCapture } from '@tsq/testing'

import { goNsq, nsqjs, pynsq } from '../clients/clients.ts'
import { startNsqd } from '../daemons/nsqd.ts'
import { prepareOrSkip } from '../skip.ts'

const TSQ = scriptOf('tsq')
const MESSAGES = 1_000
const TIMEOUT_MS = 60_000

const CASES = [
  { client: goNsq, wanted: { isSnappy: true }, flags: ['--snappy'] },
  { client: pynsq, wanted: {}, flags: [] },
  { client: nsqjs, wanted: {}, flags: [] },
]

interface Captured {
  readonly stdout: string
  readonly stderr: string
}

/** Starts one of our capturing commands. Returns a function that stops it. */
async function capture(
  port: string,
  ...words: readonly string[]
): Promise<() => Promise<Captured>> {
  const child = spawn(process.execPath, [TSQ, ...words, `--port=${port}`], {
    stdio: ['ignore', 'pipe', 'pipe'],
  })
  let stdout = ''
  let stderr = ''
  child.stdout.on('data', (bytes: Buffer) => (stdout += bytes.toString()))
  child.stderr.on('data', (bytes: Buffer) => (stderr += bytes.toString()))
  while (!stderr.includes('captures')) await once(child.stderr, 'data')
  return async () => {
    child.kill('SIGTERM')
    const [code] = (await once(child, 'close')) as [number | null]
    assert.equal(code, 0, stderr)
    return { stdout, stderr }
  }
}

/** The topics and channels in a summary. */
function countsIn(summary: string): unknown {
  const { topics, channels } = JSON.parse(summary) as Readonly<
    Record<'topics' | 'channels', readonly Readonly<Record<string, unknown>>[]>
  >
  return {
    topics: topics.map(({ topic, messages }) => ({ topic, messages })),
    channels: channels.map(({ channel, delivered, finished }) => ({
      channel,
      delivered,
      finished,
    })),
  }
}

/** A message, by its bytes as Latin-1, and when it was published. */
interface Published {
  readonly body: string
  readonly atMs: number
}

async function recordedIn(file: string): Promise<readonly Published[]> {
  const cat = [TSQ, 'recording', 'cat', file]
  const { stdout } = await promisify(execFile)(process.execPath, cat, { maxBuffer: 2 ** 28 })
  return stdout
    .split('\n')
    .slice(0, -1)
    .flatMap((line) => {
      const { t, messages } = JSON.parse(line) as {
        readonly t: string
        readonly messages: readonly { readonly body?: string; readonly base64?: string }[]
      }
      return messages.map(({ body, base64 = '' }) => {
        const bytes = body === undefined ? Buffer.from(base64, 'base64') : Buffer.from(body)
        return { body: bytes.toString('latin1'), atMs: Number(t) / 1e6 }
      })
    })
}

/** The messages of a topic, with the times at which nsqd got them. */
async function takenFrom(nsqd: NsqdProcess, topic: string): Promise<readonly Published[]> {
  using client = await Client.open(nsqd.tcpAddress)
  await client.subscribe(topic, 'all', MESSAGES)
  const frames = await client.take(MESSAGES)
  return frames.map(({ text, timestampNs }) => ({ body: text, atMs: Number(timestampNs) / 1e6 }))
}

function bodiesOf(published: readonly Published[]): readonly string[] {
  return published.map(({ body }) => body).toSorted()
}

/** The median lateness of the replayed messages, relative to the most punctual one. */
function medianLatenessMs(
  played: readonly Published[],
  recorded: readonly Published[],
  speed: number,
): number {
  const timesOf = (published: readonly Published[]): readonly number[] =>
    published.map(({ atMs }) => atMs).toSorted((one, other) => one - other)
  const due = timesOf(recorded)
  const offsets = timesOf(played).map((atMs, index) => atMs - (due[index]! - due[0]!) / speed)
  const sorted = offsets.toSorted((one, other) => one - other)
  return sorted[Math.floor(sorted.length / 2)]! - sorted[0]!
}

/** How much a topic got. */
async function sumsOf(nsqd: NsqdProcess, topic: string): Promise<readonly number[]> {
  const found = await nsqd.topic(topic)
  return [found?.message_count ?? 0, found?.message_bytes ?? 0]
}

for (const { client, wanted, flags } of CASES) {
  const title = `${client.name} ${flags.join(' ')} to NSQ's nsqd, captured, recorded and replayed into ours`
  void test(title, { skip: whyNoCapture() }, async (t) => {
    const command = await prepareOrSkip(t, () => client.prepareExchange(wanted))
    if (command === undefined) return
    const theirs = await prepareOrSkip(t, () => startNsqd({ binary: 'reference', flags: [] }))
    if (theirs === undefined) return
    t.after(() => theirs.stop())
    using folder = new TempFolder('recording')
    const file = folder.at('exchange.tsqrec')
    const port = theirs.tcpAddress.split(':')[1]!
    const endRecording = await capture(port, 'record', `--output=${file}`)
    const endSniffing = await capture(port, 'sniff', 'summary', '--json')
    const [program, ...leading] = command
    const args = [
      ...leading,
      `--nsqd-tcp-address=${theirs.tcpAddress}`,
      `--nsqd-http-address=${theirs.httpAddress}`,
      '--topic=exchange',
      `--messages=${MESSAGES}`,
      '--large-bytes=100000',
      ...flags,
    ]
    const run = promisify(execFile)
    await run(program, args, { timeout: TIMEOUT_MS })
    assert.match((await endRecording()).stderr, /1,000 messages/)
    assert.deepEqual(countsIn((await endSniffing()).stdout), {
      topics: [{ topic: 'exchange', messages: MESSAGES }],
      channels: [{ channel: 'exchange', delivered: MESSAGES, finished: MESSAGES }],
    })
    const published = await sumsOf(theirs, 'exchange')
    assert.equal(published[0], MESSAGES)
    const recorded = await recordedIn(file)

    const ours = await startNsqd({ binary: 'ours', flags: [] })
    t.after(() => ours.stop())
    for (const speed of [1, 10]) {
      const topic = `at-${speed}`
      const options = [`--to=${ours.tcpAddress}`, `--speed=${speed}`, `--map=exchange=${topic}`]
      // Its exit code is 0 only if every publish was acked.
      await run(process.execPath, [TSQ, 'replay', ...options, file], { timeout: TIMEOUT_MS })
      assert.deepEqual(await sumsOf(ours, topic), published)
      const played = await takenFrom(ours, topic)
      assert.deepEqual(bodiesOf(played), bodiesOf(recorded))
      const lateMs = medianLatenessMs(played, recorded, speed)
      t.diagnostic(`at ${speed}x, half of them are less than ${lateMs.toFixed(1)} ms late`)
    }
  })
}
