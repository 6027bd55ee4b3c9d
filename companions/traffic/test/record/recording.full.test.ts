import assert from 'node:assert/strict'
import { createReadStream, readFileSync, statSync, writeFileSync } from 'node:fs'
import { test } from 'node:test'
import { createGunzip } from 'node:zlib'

import { Random, TempFolder } from '@tsq/testing'

import { NsqDecoder } from '../../src/nsq/decoder.ts'
import type { RecordingHeader } from '../../src/record/format/format.ts'
import type { Recorded, RecordedPublish } from '../../src/record/format/recorded.ts'
import { readRecording, RecordingError } from '../../src/record/format/read-recording.ts'
import { Recorder } from '../../src/record/recorder.ts'
import { RecordingFile } from '../../src/record/recording-file.ts'
import { connectionOf, type Step } from '../nsq/support/conversation.ts'
import { Traffic } from '../nsq/support/traffic.ts'

const HEADER = { source: 'test', maxBytes: 0, maxAgeMs: 0 }

/** Records a conversation. Returns its publishes as the decoder reported them. */
function record(
  steps: readonly Step[],
  onBlock: (block: Buffer) => void,
): Partial<RecordedPublish>[] {
  const reported: Partial<RecordedPublish>[] = []
  const recorder = new Recorder(onBlock)
  const decoder = new NsqDecoder(
    (event) => {
      recorder.event(event)
      if (event.kind !== 'pub' || event.tag === 0) return
      const { beganAt, topic, command, tag } = event
      if (command === '') return
      reported.push({ sequence: tag, at: beganAt, topic, command, body: Buffer.from(event.body) })
    },
    { keptBytes: Infinity },
  )
  const { fromClient, fromNsqd } = decoder.onConnection(connectionOf(3, steps[0]!.at))
  for (const { side, at, what } of steps) {
    const direction = side === 'client' ? fromClient : fromNsqd
    if (Buffer.isBuffer(what)) direction.bytes(what, at)
    else if ('hole' in what) direction.hole(what.hole, at, true)
  }
  recorder.end()
  return reported
}

async function* piecesOf(bytes: Buffer, size: number): AsyncGenerator<Buffer> {
  for (let at = 0; at < bytes.length; at += size) yield bytes.subarray(at, at + size)
}

async function readAll(
  pieces: AsyncIterable<Buffer>,
  onHeader?: (header: RecordingHeader) => void,
): Promise<Recorded[]> {
  const records: Recorded[] = []
  for await (const block of readRecording(pieces, onHeader)) {
    records.push(...block.others, ...[...block.publishes()].flat())
  }
  return records
}

function publishesIn(records: readonly Recorded[]): Partial<RecordedPublish>[] {
  return records
    .filter((one) => one.kind === 'publish')
    .map(({ sequence, at, topic, command, body }) => ({ sequence, at, topic, command, body }))
}

for (const name of ['plain.tsqrec', 'packed.tsqrec.gz']) {
  test(`${name}: publishes and their responses are read back`, async () => {
    using folder = new TempFolder('recording')
    const file = new RecordingFile({ path: folder.at(name), ...HEADER })
    const steps = new Traffic(4).publish(2_000, 50)
    const reported = record(steps, file.write)
    file.close()
    const [path = ''] = file.paths
    assert.equal(statSync(path).mode & 0o777, 0o600)
    const stream = createReadStream(path)
    const headers: RecordingHeader[] = []
    const records = await readAll(
      name.endsWith('.gz') ? stream.pipe(createGunzip()) : stream,
      (header) => void headers.push(header),
    )
    assert.deepEqual(publishesIn(records), reported)
    const outcomes = records.filter((one) => one.kind === 'outcome')
    assert.deepEqual(
      outcomes.flatMap(({ sequence, count }) =>
        Array.from({ length: count }, (_, i) => sequence + i),
      ),
      reported.map(({ sequence }) => sequence),
    )
    assert.ok(outcomes.every(({ code }) => code === ''))
    assert.ok(outcomes.length < reported.length / 10)
    assert.equal(headers[0]?.source, 'test')
    const [first] = records.filter((one) => one.kind === 'publish')
    const addresses = { client: '127.0.0.1:40003', nsqd: '127.0.0.1:4150' }
    const server = { isHttp: false, aliases: [], hosts: [] }
    assert.deepEqual(first?.connection, { number: 3, ...addresses, clientId: '', server })
  })
}

test('incomplete publishes are omitted, with a note', async () => {
  const blocks: Buffer[] = []
  const steps = new Traffic(5).publish(40, 1).flatMap((step, index): Step[] => {
    if (index !== 20 || !Buffer.isBuffer(step.what)) return [step]
    return [
      { ...step, what: step.what.subarray(0, 30) },
      { ...step, what: { hole: step.what.length - 30 } },
    ]
  })
  const reported = record(steps, (block) => void blocks.push(Buffer.from(block)))
  const records = await readAll(piecesOf(Buffer.concat([start(), ...blocks]), 1_000))
  assert.deepEqual(publishesIn(records), reported)
  const notes = records.filter((one) => one.kind === 'note').map(({ text }) => text)
  assert.match(notes.join('\n'), /bytes are missing in connection 3/)
})

/** A file without blocks. */
function start(): Buffer {
  using folder = new TempFolder('recording')
  const file = new RecordingFile({ path: folder.at('empty'), ...HEADER })
  file.close()
  return readFileSync(file.paths[0]!)
}

test('a damaged block does not affect the other blocks', async () => {
  const blocks: Buffer[] = []
  record(new Traffic(6).publish(4_000, 50), (block) => void blocks.push(Buffer.from(block)))
  assert.ok(blocks.length >= 4, `${blocks.length} blocks`)
  const head = start()
  const whole = Buffer.concat([head, ...blocks])
  const random = new Random(9)
  for (let round = 0; round < 12; round++) {
    const hit = random.below(blocks.length)
    const before = Buffer.concat([head, ...blocks.slice(0, hit)]).length
    const damaged = Buffer.from(whole)
    const byte = random.chance(0.3) ? random.below(24) : random.below(blocks[hit]!.length)
    damaged[before + byte]! ^= 1 << random.below(8)
    // The checksum does not cover the header's record count and time.
    if (byte >= 12 && byte < 24) continue
    const rest = blocks.filter((_, index) => index !== hit)
    const records = await readAll(piecesOf(damaged, random.between(10_000, 300_000)))
    const damages = records.filter((one) => one.kind === 'damage')
    assert.deepEqual(damages, [
      {
        kind: 'damage',
        offset: before,
        bytes: blocks[hit]!.length,
        isTail: hit === blocks.length - 1,
      },
    ])
    const expected = await readAll(piecesOf(Buffer.concat([head, ...rest]), 1 << 20))
    assert.deepEqual(
      records.filter((one) => one.kind !== 'damage'),
      expected,
    )
  }
})

test('a truncated recording is read up to its last complete block', async () => {
  const blocks: Buffer[] = []
  record(new Traffic(7).publish(1_000, 50), (block) => void blocks.push(Buffer.from(block)))
  const head = start()
  const whole = Buffer.concat([head, ...blocks])
  const last = whole.length - blocks.at(-1)!.length
  const expected = await readAll(piecesOf(whole.subarray(0, last), 1 << 20))
  for (const length of [last + 1, last + 10, last + 24, whole.length - 1]) {
    const records = await readAll(piecesOf(whole.subarray(0, length), 70_000))
    const tail = { kind: 'damage', offset: last, bytes: length - last, isTail: true }
    assert.deepEqual(records, [...expected, tail])
  }
  for (const length of [0, 5, head.length - 1]) {
    await assert.rejects(readAll(piecesOf(whole.subarray(0, length), 100)), RecordingError)
  }
  await assert.rejects(readAll(piecesOf(Buffer.alloc(100), 100)), /not a recording/)
})

test('the file is rotated at its maximum size', async () => {
  using folder = new TempFolder('recording')
  const path = folder.at('%Y-part.tsqrec')
  const file = new RecordingFile({ path, ...HEADER, maxBytes: 1_500_000 })
  const reported = record(new Traffic(8).publish(4_000, 50), file.write)
  file.close()
  assert.ok(file.paths.length > 1)
  assert.match(file.paths[1]!, /\d{4}-part-2\.tsqrec$/)
  const records: Recorded[] = []
  for (const one of file.paths) records.push(...(await readAll(createReadStream(one))))
  assert.deepEqual(publishesIn(records), reported)
})

test('rotation never overwrites an existing file', () => {
  using folder = new TempFolder('recording')
  const file = new RecordingFile({ path: folder.at('a.tsqrec'), ...HEADER, maxBytes: 1 })
  writeFileSync(folder.at('a-2.tsqrec'), 'of yesterday')
  file.write(Buffer.alloc(10))
  file.close()
  assert.deepEqual(file.paths, [folder.at('a.tsqrec'), folder.at('a-3.tsqrec')])
})

test('the file is rotated at its maximum age', (t) => {
  using folder = new TempFolder('recording')
  t.mock.timers.enable({ apis: ['Date'], now: 1_795_337_300_000 })
  const file = new RecordingFile({ path: folder.at('a.tsqrec'), ...HEADER, maxAgeMs: 60_000 })
  const block = Buffer.alloc(10)
  const pathsAfter = (ms: number): number => {
    t.mock.timers.tick(ms)
    file.write(block)
    return file.paths.length
  }
  assert.deepEqual([0, 59_999, 1, 59_999, 1, 180_000].map(pathsAfter), [1, 1, 2, 2, 3, 4])
  file.close()
  assert.deepEqual(
    file.paths.map((path) => statSync(path).size - start().length),
    [20, 20, 10, 10],
  )
})
