import assert from 'node:assert/strict'
import { test } from 'node:test'

import { Random, SEED } from '@tsq/testing'

import type { NatsRequests } from '../../../src/replication/nats/api.ts'
import { StreamRecords } from '../../../src/replication/nats/stream-records.ts'
import { recordBytes } from '../reading/entry-builders.ts'

const INTACT = recordBytes([])
const CORRUPT = Buffer.from(INTACT).fill(0xff, 12, 13)

/** Each replica has its own version of record 2 of 3. Reads go to a random one. */
function streamOn(replicas: readonly (Buffer | undefined)[], offline: readonly string[] = []) {
  const random = new Random(SEED)
  const peers = ['b', 'c'].map((name) => ({ name, current: true, offline: offline.includes(name) }))
  const info = {
    state: { messages: 3, first_seq: 1, last_seq: 3 },
    cluster: { leader: 'a', replicas: peers },
  }
  const nats: Pick<NatsRequests, 'request' | 'readDirect'> = {
    request: async () => Buffer.from(JSON.stringify(info)),
    async readDirect() {
      const bytes = random.pick(replicas)
      return [{ status: 0, description: '', number: bytes ? 2 : 3, bytes: bytes ?? INTACT }]
    },
  }
  return new StreamRecords(nats as NatsRequests, 'TSQ_7_a')
}

test('a record is recovered from the only replica that has it intact', async () => {
  const stream = streamOn([undefined, CORRUPT, INTACT])
  for (let i = 0; i < 200; i++)
    assert.deepEqual(await stream.recover(2), { number: 2, record: INTACT })
})

test('a record is lost only once all replicas are available and lack it', async () => {
  await assert.rejects(streamOn([undefined, CORRUPT], ['c']).recover(2), /waiting for c/)
  const gap = await streamOn([undefined, CORRUPT, undefined]).recover(2)
  assert.deepEqual(gap, { cause: 'lost', end: 3 })
})
