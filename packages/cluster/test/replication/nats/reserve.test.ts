import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setImmediate } from 'node:timers/promises'

import { ManualClock, SILENT_LOGGER } from '@tsq/broker'

import { PaddingUnavailable, Reserve, StorageFull } from '../../../src/replication/nats/reserve.ts'

const FULL = new StorageFull('insufficient resources')

function setUp() {
  const clock = new ManualClock()
  const nats = {
    stored: new Set<string>(),
    storeError: undefined as Error | undefined,
    removeError: undefined as Error | undefined,
    async store(streamName: string) {
      if (this.storeError) throw this.storeError
      this.stored.add(streamName)
    },
    async remove(streamName: string) {
      if (this.removeError) throw this.removeError
      this.stored.delete(streamName)
    },
  }
  const wait = async () => {
    for (let i = 0; i < 10; i++) {
      clock.advance(1_000)
      await setImmediate()
    }
  }
  return { nats, wait, reserve: new Reserve(nats, clock, SILENT_LOGGER) }
}

test('publishes are refused from the first full write until the padding fits again', async () => {
  const { nats, wait, reserve } = setUp()
  reserve.hold('own')
  await wait()
  nats.storeError = FULL
  nats.removeError = new Error('no leader')
  reserve.release('restored', FULL)
  assert.match(reserve.refusal!, /full/)
  await wait()
  nats.removeError = undefined
  await wait()
  assert.deepEqual([...nats.stored], [])
  assert.match(reserve.refusal!, /full/)
  nats.storeError = undefined
  await wait()
  assert.deepEqual([[...nats.stored], reserve.refusal], [['own'], undefined])
})

test('a node that starts on a full NATS frees the padding of its last run', async () => {
  const { nats, wait, reserve } = setUp()
  nats.stored.add('own')
  reserve.release('own', FULL)
  await wait()
  assert.deepEqual([...nats.stored], [])
})

test('padding that is not allowed does not block publishes', async () => {
  const { nats, wait, reserve } = setUp()
  nats.storeError = new PaddingUnavailable('permissions violation')
  reserve.hold('own')
  reserve.release('own', FULL)
  await wait()
  assert.equal(reserve.refusal, undefined)
})
