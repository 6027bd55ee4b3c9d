// Fuzzes the decoder, the recorder and the recording reader. For a long run:
// node companions/traffic/dist/test/fuzz/fuzz.js

import assert from 'node:assert/strict'

import { damage, Random, runInParts } from '@tsq/testing'

import { NsqDecoder } from '../../src/nsq/decoder.ts'
import { encodeFileHeader } from '../../src/record/format/format.ts'
import { readRecording, RecordingError } from '../../src/record/format/read-recording.ts'
import { Recorder } from '../../src/record/recorder.ts'
import { compressed } from '../nsq/support/compressed.ts'
import { connectionOf, type Step } from '../nsq/support/conversation.ts'
import { Traffic } from '../nsq/support/traffic.ts'

const TIMES = 20
const MAX_GROWTH_BYTES = 512 * 1024 * 1024
const KEPT_BYTES = 1024 * 1024

const before = process.memoryUsage.rss()

/** Publishes over HTTP, with a length or in chunks. */
function overHttp(random: Random): readonly Step[] {
  const at = 1_795_337_300_000_000
  return Array.from({ length: 30 }, (_, index): Step[] => {
    const body = random.bytes(random.between(1, 200)).toString('latin1')
    const isChunked = random.chance(0.5)
    const length = isChunked ? 'transfer-encoding: chunked' : `content-length: ${body.length}`
    const sent = isChunked ? `${body.length.toString(16)}\r\n${body}\r\n0\r\n\r\n` : body
    const path = random.pick(['pub', 'pub?defer=5', 'mpub', 'mpub?binary=true', 'stats'])
    const line = `POST /${path.replace('?', '?topic=t&').replace(/^m?pub$/, '$&?topic=t')} HTTP/1.1`
    const response = 'HTTP/1.1 200 OK\r\ncontent-length: 2\r\n\r\nOK'
    return [
      [`${line}\r\n${length}\r\n\r\n${sent}`, 'client' as const],
      [response, 'nsqd' as const],
    ].map(([text = '', side]) => ({
      connection: 1,
      side: side as Step['side'],
      at: at + index * 1_000,
      what: Buffer.from(text, 'latin1'),
    }))
  }).flat()
}

function conversation(random: Random): readonly Step[] {
  if (random.chance(0.2)) return overHttp(random)
  const traffic = new Traffic(random.below(2 ** 31))
  const steps = random.chance(0.5) ? traffic.consume(50) : traffic.publish(50, random.pick([1, 20]))
  const layer = random.pick(['none', 'snappy', 'deflate'] as const)
  return layer === 'none' ? steps : compressed(steps, layer)
}

/** Corrupts, drops, duplicates or misdirects some steps. */
function damageSteps(random: Random, steps: readonly Step[]): Step[] {
  return steps.flatMap((step): Step[] => {
    if (!Buffer.isBuffer(step.what) || !random.chance(0.1)) return [step]
    const hole = { ...step, what: { hole: random.pick([1, step.what.length, 2 ** 31]) } }
    return random.pick([
      [{ ...step, what: damage(random, step.what) }],
      [hole],
      [step, step],
      [hole, step],
      [{ ...step, what: random.bytes(random.between(1, 100)) }],
      [{ ...step, side: step.side === 'client' ? 'nsqd' : 'client' }],
    ])
  })
}

async function* one(bytes: Buffer): AsyncGenerator<Buffer> {
  yield bytes
}

/** Returns how many events there were. */
async function decode(random: Random, steps: readonly Step[]): Promise<number> {
  let events = 0
  const blocks = [encodeFileHeader({ started: '', source: '' })]
  const recorder = new Recorder((block) => void blocks.push(Buffer.from(block)))
  const decoder = new NsqDecoder(
    (event) => {
      events += 1
      assert.ok(event.start <= event.end && event.end <= event.source.length)
      assert.ok(event.session.inFlight >= 0)
      recorder.event(event)
    },
    { keptBytes: KEPT_BYTES },
  )
  const isMidStream = random.chance(0.3)
  const connection = connectionOf(1, steps[0]!.at, isMidStream)
  const { fromClient, fromNsqd } = decoder.onConnection(connection)
  for (const { side, at, what } of steps) {
    const direction = side === 'client' ? fromClient : fromNsqd
    if (Buffer.isBuffer(what)) direction.bytes(what, at)
    else if ('hole' in what) direction.hole(what.hole, at, true)
  }
  const last = steps.at(-1)!.at + random.pick([0, 1_000_000_000])
  fromClient.end(last, 'fin')
  fromNsqd.end(last, 'fin')
  recorder.end()
  const recording = Buffer.concat(blocks)
  try {
    for await (const records of readRecording(one(damage(random, recording)))) {
      events += records.others.length + [...records.publishes()].flat().length
    }
  } catch (error) {
    if (!(error instanceof RecordingError)) throw error
  }
  return events
}

/** Returns how many events there were. */
export async function fuzz(seed: number): Promise<number> {
  const random = new Random(seed)
  let events = 0
  try {
    const steps = conversation(random)
    for (let i = 0; i < TIMES; i++) events += await decode(random, damageSteps(random, steps))
    const grown = process.memoryUsage.rss() - before
    assert.ok(grown < MAX_GROWTH_BYTES, `the process grew by ${grown} bytes`)
    return events
  } catch (error) {
    throw new Error(`seed ${seed}: ${(error as Error).message}`, { cause: error })
  }
}

if (process.argv[1] === import.meta.filename) {
  await runInParts({ name: 'sniffer-fuzz', unit: 'events', goal: 10_000_000 }, fuzz)
}
