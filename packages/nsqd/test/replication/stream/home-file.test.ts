import assert from 'node:assert/strict'
import { test } from 'node:test'

import { ManualClock, MemoryFiles } from '@tsq/broker'
import { Random } from '@tsq/testing'

import {
  HomeFile,
  type KnownStream,
  readHomeFile,
} from '../../../src/replication/stream/home-file.ts'
import { Ledger, Stretch } from '../../../src/replication/compaction/ledger.ts'
import { ModelTopics } from '../compaction/topics.ts'

const FILE = '/data/topics/.home'

function written(): MemoryFiles {
  const clock = new ManualClock()
  const files = new MemoryFiles(clock)
  files.makeFolder('/data/topics')
  const ledger = new Ledger()
  const place = { record: 12, bytes: 300 }
  ledger.owner = place
  const channels = new Map([['billing', place]])
  ledger.topics.set(7, { end: 900, state: place, settings: place, channels })
  const stretch = new Stretch(12, 4_000)
  stretch.add(7, { from: 1, to: 900, bytes: 3_000 })
  ledger.stretches.push(stretch)
  const home: KnownStream = { home: '7_aaaaaaaa', key: 'key', patterns: '*', record: 12, ledger }
  new HomeFile(
    {
      files,
      clock,
      file: FILE,
      syncTimeoutMs: 500,
      kept: new ModelTopics(),
      onFailure: assert.ifError,
    },
    home,
  ).start()
  return files
}

test('.home round-trips', () => {
  const { home, key, patterns, record, ledger } = readHomeFile(written(), FILE)!
  assert.deepEqual([home, key, patterns, record], ['7_aaaaaaaa', 'key', '*', 12])
  assert.deepEqual(ledger.topics.get(7)?.end, 900)
  assert.equal(ledger.topics.get(7)?.settings?.record, 12)
  assert.deepEqual(
    ledger.stretches.map(({ last, bytes }) => [last, bytes]),
    [[12, 4_000]],
  )
})

test('.home is rejected after a bit flip or a truncation', () => {
  const files = written()
  const content = files.readWhole(FILE)!
  const sound = readHomeFile(files, FILE)
  const check = (wrong: Buffer, what: string): void => {
    files.put(FILE, wrong)
    const read = readHomeFile(files, FILE)
    // Only the final line break is optional.
    if (read !== undefined) assert.deepEqual(read, sound, what)
  }
  const random = new Random(1)
  for (let at = 0; at < content.length; at++) {
    const flipped = Buffer.from(content)
    flipped[at]! ^= 1 << random.below(8)
    check(flipped, `byte ${at}`)
    check(content.subarray(0, at), `cut at ${at}`)
  }
})
