// Fuzzes the decoders for disk files, replica streams and compressed connections. For any input, each must report damage or
// return the readable part. It must not throw anything else, or return more than it was given.

import assert from 'node:assert/strict'
import { deflateRawSync } from 'node:zlib'

import {
  BatchScanner,
  decodeCheckpoint,
  decodeState,
  doAll,
  encodeCheckpoint,
  ManualClock,
  MemoryFiles,
  UnsettledMessages,
} from '@tsq/broker'
import { MemoryBroker } from '@tsq/broker/testing'
import { ENTRY, readRecord, RecordBuffer } from '@tsq/cluster/testing'
import { HttpError, withDefaults } from '@tsq/daemon'
import { batch, damage, type Random } from '@tsq/testing'

import { checkBinary, splitLines } from '../../src/http/publish/mpub-body.ts'
import { nsqdOptions } from '../../src/options/options.ts'
import { DeflateLayer } from '../../src/tcp/layers/deflate-layer.ts'
import { SnappyLayer } from '../../src/tcp/layers/snappy-layer.ts'

type Read = (bytes: Buffer) => void

const options = withDefaults(nsqdOptions)
const below = { write: (): void => {}, end: (): void => {}, setFull: (): void => {} }
const above = { onBytes: (): void => {}, onEnd: (): void => {}, onBroken: (): void => {} }

function segment(random: Random): Buffer {
  const broker = new MemoryBroker()
  broker.channel('t', 'c')
  for (let i = random.between(1, 10); i > 0; i--) broker.pub('x'.repeat(random.between(1, 300)))
  return broker.files.readWhole(broker.files.allFiles().find((file) => file.endsWith('.log'))!)!
}

const scan: Read = (bytes) => {
  const files = new MemoryFiles(new ManualClock())
  files.put('/log', bytes)
  const scanner = new BatchScanner(files, files.open('/log', 'read'), { checkFrames: true })
  let read = 0
  while (scanner.next()) read += scanner.frames().length
  for (const { fromByte, toByte } of scanner.damages) read += toByte - fromByte
  assert.ok(read <= bytes.length)
}

function checkpoint(random: Random): Buffer {
  const unsettled = new UnsettledMessages()
  let sequence = 1
  for (let i = random.below(50); i > 0; i--) {
    sequence += random.between(1, 3)
    unsettled.push(sequence, random.pick([0, 0, 1_800_000_000_000]), random.between(1, 3))
  }
  const position = { cursor: sequence + 1, absorbed: 0, isPaused: random.chance(0.5), epoch: 5 }
  const dropped = [sequence + 2, sequence + 7]
  return Buffer.concat(encodeCheckpoint({ ...position, unsettled, dropped }))
}

function record(random: Random): Buffer {
  const buffer = new RecordBuffer(10_000)
  for (let i = random.below(10); i > 0; i--) {
    const parts = [random.bytes(random.below(100))]
    buffer.add(random.pick(Object.values(ENTRY)), random.below(9), parts, random.chance(0.2))
  }
  return Buffer.from(buffer.finish(random.below(9), random.bytes(8)))
}

function compressed(random: Random): Buffer {
  const sent: Uint8Array[] = []
  const write = (pieces: readonly Uint8Array[]): void => void sent.push(...pieces)
  const layer = new SnappyLayer({ ...below, write }, above)
  for (let i = random.between(1, 5); i > 0; i--) {
    layer.write([Buffer.alloc(random.between(1, 5_000), random.bytes(7))], () => undefined)
  }
  return Buffer.concat(sent)
}

const decompress: Read = (bytes) => {
  const layer = new SnappyLayer(below, above)
  const middle = Math.floor(bytes.length / 3)
  layer.receive(bytes.subarray(0, middle))
  layer.receive(bytes.subarray(middle))
  assert.ok(layer.bufferedBytes <= bytes.length)
}

const publishLines: Read = (bytes) => {
  const { count } = doAll(splitLines(bytes, 100))
  assert.ok(count <= bytes.length)
}

const publishBinary: Read = (bytes) => {
  const { count } = checkBinary(bytes, options)
  assert.ok(count <= bytes.length)
}

/** Pairs of a generator of valid input and its decoder. */
const TARGETS: readonly (readonly [make: (random: Random) => Buffer, read: Read])[] = [
  [segment, scan],
  [checkpoint, (bytes) => void decodeCheckpoint(bytes)],
  [
    () => Buffer.from('{"epoch":1,"releasedSequence":7,"holes":[[1,2]],"channels":["c"]}'),
    (bytes) => void decodeState(bytes),
  ],
  [record, (bytes) => void readRecord(bytes)],
  [compressed, decompress],
  [(random) => Buffer.from('one\ntwo\n\nthree\n'.repeat(random.below(20))), publishLines],
  [(random) => batch(['one', random.bytes(random.between(1, 99)), 'three']), publishBinary],
]

const ROUNDS = 50
const INFLATE_ROUNDS = 5

/** Returns the number of inputs tested. */
export function fuzzReaders(random: Random): number {
  for (const [make, read] of TARGETS) {
    const valid = make(random)
    read(valid)
    for (let i = 0; i < ROUNDS; i++) {
      try {
        read(damage(random, valid))
      } catch (error) {
        if (!(error instanceof HttpError)) throw error
      }
    }
  }
  return TARGETS.length * ROUNDS
}

/** The same for deflate, which runs on the thread pool. Each stream must terminate. */
export async function fuzzInflating(random: Random): Promise<number> {
  const valid = deflateRawSync(Buffer.alloc(random.between(1, 100_000), random.bytes(7)))
  for (let i = 0; i < INFLATE_ROUNDS; i++) await inflate(damage(random, valid))
  return INFLATE_ROUNDS
}

function inflate(bytes: Buffer): Promise<void> {
  return new Promise((resolve) => {
    const done = (): void => {
      layer.close()
      resolve()
    }
    const layer = new DeflateLayer(below, { ...above, onEnd: done, onBroken: done }, 6)
    layer.receive(bytes)
    layer.receiveEnd()
  })
}
