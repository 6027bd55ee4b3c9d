// What nsqd relies on in NATS. It runs against the in-memory double, and in `interop/` against real servers.

import assert from 'node:assert/strict'
import type { TestContext } from 'node:test'

import { onceRouted, until } from '@tsq/testing'

import type { CatalogStore } from '../../src/replication/transport.ts'
import { RecordFetcher } from '../../src/replication/reading/record-fetcher.ts'
import {
  ENTRY,
  type EntryKind,
  RecordBuffer,
  WRITER_BYTES,
} from '../../src/replication/record/record.ts'
import {
  type ReplicaStreams,
  type StreamView,
  StreamGone,
} from '../../src/replication/stream/replica-streams.ts'
import { impatientClock } from '../replication/random-use.ts'

/** NATS stores a stream in files of 8 MB, so these records fill several. */
const LARGE = { count: 20, bytes: 1_000_000 }

export interface StreamDamage {
  /** The damaged records by number, each with a text that occurs in no other. */
  readonly records: ReadonlyMap<number, string>
  readonly on: 'leader' | 'all replicas'
  /** Whether the server finds the damage at startup, and drops records because of it. */
  readonly isNoticed: boolean
}

export interface ContractSubject {
  readonly streams: ReplicaStreams
  readonly catalog: CatalogStore
  /** Resolves with the stream as it is listed while a damaged replica leads. NATS may elect another at any time. */
  damage(streamName: string, damage: StreamDamage): Promise<StreamView>
}

function markOf(number: number): string {
  return `<record ${number}>`
}

function recordOf(number: number, kind: EntryKind = ENTRY.batch, bytes = 100): Buffer {
  const buffer = new RecordBuffer(bytes + 100)
  buffer.add(kind, 0, [Buffer.from(markOf(number).padEnd(bytes))], false)
  return buffer.finish(1, Buffer.alloc(WRITER_BYTES))
}

function range(from: number, to: number): number[] {
  return Array.from({ length: to - from + 1 }, (_, i) => from + i)
}

export async function checkStreamContract(t: TestContext, subject: ContractSubject): Promise<void> {
  const { streams, catalog } = subject
  const viewOf = async (streamName: string) =>
    (await streams.list()).find((view) => view.streamName === streamName)

  /** NATS cannot create a stream while it considers a server offline, as it does for a while after that server starts. */
  async function create(streamName: string, nodeId: number): Promise<void> {
    const isCreated = () =>
      streams.create(streamName, nodeId, 'key').then(
        () => true,
        (error: Error) => (error.message.includes('peer offline') ? false : Promise.reject(error)),
      )
    await until('NATS places streams', isCreated, { timeoutMs: 60_000, everyMs: 200 })
  }

  /** Records 1 and 3 are owner records. */
  async function fill(streamName: string, count: number, bytes?: number): Promise<void> {
    await create(streamName, 1)
    for (const number of range(1, count)) {
      const isOwner = number === 1 || number === 3
      const record = isOwner ? recordOf(number, ENTRY.owner) : recordOf(number, ENTRY.batch, bytes)
      assert.equal(
        await onceRouted(() => streams.stream(streamName).append(record, number - 1)),
        number,
      )
    }
  }

  async function readAll(streamName: string, last: number, onRecord?: () => Promise<void>) {
    const context = { replicaStreams: streams, clock: impatientClock() }
    const fetcher = new RecordFetcher(context, streamName, AbortSignal.timeout(120_000))
    let read: number[] = []
    for await (const found of fetcher.read(1, last + 1)) {
      if (found === 'restart') read = []
      else read.push(found.number)
      await onRecord?.()
    }
    return { read, lost: fetcher.lost.ranges() }
  }

  await t.test('a stream is created once, and belongs to the key that created it', async () => {
    await create('17_created', 17)
    await streams.create('17_created', 17, 'key')
    await assert.rejects(streams.create('17_created', 17, 'another'), { name: 'StreamExists' })
    const view = { streamName: '17_created', nodeId: 17, key: 'key', first: 1, last: 0, bytes: 0 }
    const { instance, ...found } = (await viewOf('17_created'))!
    assert.deepEqual(found, { ...view, isContiguous: true, hasLeader: true })
    assert.equal((await viewOf('17_created'))!.instance, instance)
    assert.equal(await streams.lastOwner('17_created'), undefined)
    assert.deepEqual(await streams.read('17_created', 1), [])
  })

  await t.test('a record is accepted only directly after the last one', async () => {
    await fill('1_append', 1)
    const stream = streams.stream('1_append')
    assert.equal(await onceRouted(() => stream.append(recordOf(2), 0)), undefined)
    assert.equal(await stream.append(recordOf(2), 2), undefined)
    assert.equal(await stream.append(recordOf(2), 1), 2)
    assert.deepEqual(await stream.firstFrom(2), { number: 2, record: recordOf(2) })
    assert.equal(await stream.firstFrom(3), undefined)
    assert.deepEqual(await streams.recover('1_append', 2), { number: 2, record: recordOf(2) })
    assert.deepEqual(await streams.recover('1_append', 3), { cause: 'lost', end: Infinity })
  })

  await t.test('the last owner record is found among later ones', async () => {
    await fill('1_owner', 5)
    const record = recordOf(3, ENTRY.owner)
    assert.deepEqual(await streams.lastOwner('1_owner'), { number: 3, record })
  })

  await t.test('the replicas show the last record and the last owner record', async () => {
    for (const count of [3, 5]) {
      await fill(`1_peeked${count}`, count)
      await until('a replica has them', async () => {
        const { last, lastOwner } = await streams.peek(`1_peeked${count}`)
        return last?.number === count && lastOwner?.record.equals(recordOf(3, ENTRY.owner)) === true
      })
    }
  })

  await t.test(
    'the replicas show the last owner record alone, and none once it is purged',
    async () => {
      await fill('1_checked', 5)
      const peekOwner = async () => (await streams.peek('1_checked', 'owner')).lastOwner
      await until(
        'a replica has it',
        async () => (await peekOwner())?.record.equals(recordOf(3, ENTRY.owner)) === true,
      )
      await streams.purge('1_checked', 5)
      await until('a replica has purged it', async () => (await peekOwner()) === undefined)
    },
  )

  await t.test('purged records are skipped, and are not lost', async () => {
    await fill('1_purged', 6)
    await streams.purge('1_purged', 0)
    assert.equal((await viewOf('1_purged'))?.first, 1)
    await streams.purge('1_purged', 5)
    const { first, last, isContiguous } = (await viewOf('1_purged'))!
    assert.deepEqual({ first, last, isContiguous }, { first: 5, last: 6, isContiguous: true })
    assert.equal((await streams.stream('1_purged').firstFrom(2))?.number, 5)
    const isPurged = async (): Promise<boolean> => 'cause' in (await streams.recover('1_purged', 4))
    await until('every replica has purged', isPurged)
    assert.deepEqual(await streams.recover('1_purged', 2), { cause: 'purged', end: 5 })
    assert.deepEqual(await readAll('1_purged', 6), { read: [5, 6], lost: [] })
  })

  await t.test('a deleted stream is reported as gone', async () => {
    await fill('1_deleted', 2)
    await streams.delete('1_deleted')
    await streams.delete('1_deleted')
    assert.equal(await viewOf('1_deleted'), undefined)
    await assert.rejects(streams.stream('1_deleted').append(recordOf(3), 2))
    await assert.rejects(streams.purge('1_deleted', 2), /stream not found/)
    await assert.rejects(streams.stream('1_deleted').firstFrom(1), StreamGone)
    await assert.rejects(streams.lastOwner('1_deleted'), StreamGone)
    await assert.rejects(streams.recover('1_deleted', 1), StreamGone)
    await assert.rejects(streams.read('1_deleted', 1), StreamGone)
  })

  await t.test('a read ends when its stream is deleted', async () => {
    await fill('1_reading', 2)
    // Record 3 is requested after the first page, whatever the page size.
    await assert.rejects(
      readAll('1_reading', 3, () => streams.delete('1_reading')),
      StreamGone,
    )
  })

  const damages = [
    ['flipped bits', [3, 6, 7, 12], false],
    ['a hole', [3, 6], true],
    ['a missing head', [1], true],
  ] as const
  for (const [i, [what, numbers, isNoticed]] of damages.entries()) {
    await t.test(`${what} on the leader alone: nothing is lost`, async () => {
      const streamName = `${i}_damaged`
      await fill(streamName, LARGE.count, LARGE.bytes)
      const records = new Map(numbers.map((number) => [number, markOf(number)]))
      const view = await subject.damage(streamName, { records, on: 'leader', isNoticed })
      assert.equal(view.first > 1 || !view.isContiguous, isNoticed)
      assert.equal((await streams.lastOwner(streamName))?.number, 3)
      for (const number of numbers) {
        assert.ok('record' in (await streams.recover(streamName, number)), `record ${number}`)
      }
      assert.deepEqual(await readAll(streamName, LARGE.count), {
        read: range(1, LARGE.count),
        lost: [],
      })
      await streams.delete(streamName)
    })
  }

  await t.test('a record that is damaged on all replicas is lost, and no other', async () => {
    await fill('1_lost', 6)
    const records = new Map([4, 5].map((number) => [number, markOf(number)]))
    await subject.damage('1_lost', { records, on: 'all replicas', isNoticed: false })
    assert.deepEqual(await readAll('1_lost', 6), { read: [1, 2, 3, 6], lost: [[4, 6]] })
  })

  await t.test('the catalog keeps the last value of each key, by compare-and-set', async () => {
    const [a, b] = [Buffer.from('a'), Buffer.from('b')]
    assert.equal(await catalog.firstFrom(1), undefined)
    assert.equal(await onceRouted(() => catalog.put('one..', a, 0)), 1)
    assert.equal(await catalog.put('one..', b, 0), undefined)
    assert.equal(await catalog.put('two', a, 0), 2)
    assert.equal(await catalog.put('one..', b, 1), 3)
    assert.deepEqual(await catalog.firstFrom(1), { revision: 2, value: a })
    assert.deepEqual(await catalog.firstFrom(3), { revision: 3, value: b })
    assert.equal(await catalog.firstFrom(4), undefined)
  })
}
