import assert from 'node:assert/strict'
import { test } from 'node:test'

import { StreamGone } from '../../../src/replication/stream/replica-streams.ts'
import {
  type NatsResponse,
  type NatsRequests,
  parseResponse,
} from '../../../src/replication/nats/api.ts'
import { JetStreamReplicas } from '../../../src/replication/nats/jetstream.ts'

/** Answers each request with the next of these. */
function natsWith(responses: readonly object[], many: readonly NatsResponse[] = []): NatsRequests {
  const left = [...responses]
  const request = () => Promise.resolve(Buffer.from(JSON.stringify(left.shift())))
  const call = async () => parseResponse(await request()) as never
  return {
    request,
    streams: { add: call, info: call, delete: call, purge: call, getMessage: call },
    maxResponseBytes: Infinity,
    readDirect: () => Promise.resolve([...many]),
    reconnect: () => {},
    presence: { id: undefined, mayBeConnected: async () => true },
  }
}

function streamOf(streamName: string): object {
  const config = { name: `TSQ_${streamName}`, metadata: { node_id: '7', key: 'k' } }
  const cluster = { leader: 'a', raft_group: 'group' }
  return { config, cluster, state: { messages: 2, bytes: 100, first_seq: 4, last_seq: 5 } }
}

test('the state that a replica reports during an election is not taken for that of the stream', async () => {
  const streams = [{ ...streamOf('7_electing'), cluster: { raft_group: 'group' } }]
  const [view] = await new JetStreamReplicas(natsWith([{ total: 1, limit: 256, streams }])).list()
  assert.deepEqual([view!.streamName, view!.hasLeader], ['7_electing', false])
})

test('a leaderless stream is listed as such, whatever state NATS reports for it', async () => {
  const streams = [streamOf('7_offline'), streamOf('7_well')]
  const missing = ['TSQ_7_offline', 'TSQ_8_silent', 'OTHER']
  const replicaStreams = new JetStreamReplicas(
    natsWith([{ total: 4, limit: 256, streams, missing }]),
  )
  const unknown = { key: '', first: 1, last: 0, bytes: 0, isContiguous: true, hasLeader: false }
  assert.deepEqual(await replicaStreams.list(), [
    {
      streamName: '7_well',
      nodeId: 7,
      key: 'k',
      instance: 'group',
      first: 4,
      last: 5,
      bytes: 100,
      isContiguous: true,
      hasLeader: true,
    },
    { ...unknown, streamName: '7_offline', nodeId: 7 },
    { ...unknown, streamName: '8_silent', nodeId: 8 },
  ])
})

test('a listing that changed between pages fails, since a stream may be missing', async () => {
  const pages = [
    { total: 2, limit: 1, streams: [streamOf('7_a')] },
    { total: 1, limit: 1, streams: [] },
  ]
  await assert.rejects(new JetStreamReplicas(natsWith(pages)).list(), /changed/)
})

test('with too few servers, the error says how many a stream needs', async () => {
  const error = { err_code: 10005, description: 'no suitable peers for placement' }
  const replicaStreams = new JetStreamReplicas(natsWith([{ error }]))
  await assert.rejects(
    replicaStreams.create('7_a', 7, 'k'),
    /StreamRefused.*no suitable peers.*three NATS servers/,
  )
})

test("a full disk is reported with NATS's message, not as a sequence conflict", async () => {
  const error = { err_code: 10047, description: 'insufficient storage resources available' }
  const stream = new JetStreamReplicas(natsWith([{ error }])).stream('7_a')
  await assert.rejects(stream.append(Buffer.alloc(24), 3), /insufficient storage/)
})

test('reading from a deleted stream fails with StreamGone', async () => {
  const error = { err_code: 10059, description: 'stream not found' }
  const stream = new JetStreamReplicas(natsWith([{ error }])).stream('7_a')
  await assert.rejects(stream.firstFrom(3), StreamGone)
})

test('a batch that is cut short returns the records received so far', async () => {
  const record = { status: 0, description: '', number: 4, bytes: Buffer.from('x') }
  const refused = { status: 408, description: 'Bad Request', number: 0, bytes: Buffer.alloc(0) }
  const [broken, bad] = [[record], [refused]].map(
    (many) => new JetStreamReplicas(natsWith([], many)),
  )
  assert.deepEqual(await broken!.read('7_a', 4), [{ number: 4, record: Buffer.from('x') }])
  await assert.rejects(bad!.read('7_a', 4), /Bad Request/)
})

test('one unresponsive stream does not drop the connection of the others', async () => {
  let now = 0
  let reconnects = 0
  const reconnect = (): void => {
    reconnects += 1
  }
  const nats = { ...natsWith([{ seq: 1 }]), reconnect }
  const replicaStreams = new JetStreamReplicas(nats, () => now)
  await replicaStreams.stream('7_well').append(Buffer.alloc(24), 0)
  now = 3_500
  replicaStreams.stream('7_broken').reconnect()
  assert.equal(reconnects, 0)
  now = 5_000
  replicaStreams.stream('7_broken').reconnect()
  assert.equal(reconnects, 1)
})

test("a silent stream's leader is asked to hand over while other streams take writes", async () => {
  let now = 0
  const subjects: string[] = []
  const request = async (subject: string) => (subjects.push(subject), Buffer.from('{"seq":1}'))
  const replicaStreams = new JetStreamReplicas({ ...natsWith([]), request }, () => now)
  await replicaStreams.stream('7_well').append(Buffer.alloc(24), 0)
  now = 1_000
  for (let i = 0; i < 2; i++) replicaStreams.ofShards().stream('0').replaceLeader!()
  now = 3_000
  for (let i = 0; i < 2; i++) replicaStreams.ofShards().stream('1').replaceLeader!()
  assert.deepEqual(subjects.slice(1), ['$JS.API.STREAM.LEADER.STEPDOWN.TSQSHARD_0'])
})

for (const [leaders, expected] of [
  [['slow', 'slow', 'other'], 1],
  [['slow', 'other', 'slow'], 0],
] as const) {
  test(`when all writes stall, a leader of ${expected ? 'them all hands over' : 'only some stays'}`, async () => {
    const streams = leaders.map((leader, shard) => ({
      config: { name: `TSQSHARD_${shard}` },
      state: { messages: 1, bytes: 1, first_seq: 1, last_seq: 1 },
      cluster: { leader },
    }))
    const listing = Buffer.from(JSON.stringify({ total: 3, limit: 256, streams }))
    const subjects: string[] = []
    const request = (subject: string) =>
      subject.endsWith('LIST')
        ? Promise.resolve(listing)
        : new Promise<Buffer>(() => subjects.push(subject))
    let now = 0
    const shards = new JetStreamReplicas({ ...natsWith([]), request }, () => now).ofShards()
    const write = (shard: string) => void shards.stream(shard).append(Buffer.alloc(24), 1)
    // This node no longer leads shard 2.
    write('2')
    now = 10_000
    for (const shard of ['0', '1']) write(shard)
    await shards.list()
    now = 13_000
    for (let i = 0; i < 2; i++) shards.stream('0').replaceLeader!()
    assert.equal(subjects.filter((subject) => subject.includes('STEPDOWN')).length, expected)
  })
}

test('a shard near its max_bytes refuses publishes, and the other shards do not', async () => {
  const limit = 1_000
  const shard = (name: string, bytes: number) => ({
    config: { name: `TSQSHARD_${name}`, max_bytes: limit },
    state: { messages: 1, bytes, first_seq: 1, last_seq: 1 },
  })
  const nats = natsWith([{ total: 2, limit: 256, streams: [shard('0', 900), shard('1', 100)] }])
  const shards = new JetStreamReplicas(nats, undefined, '', limit).ofShards()
  for (const name of ['0', '1']) shards.reserveStorage(name)
  await shards.list()
  assert.match(shards.fullBecause('0') ?? '', /shard 0 is near its max_bytes/)
  assert.equal(shards.fullBecause('1'), undefined)
})

test('a stream rotates although its last listing shows it on the unsteady server', async () => {
  const cluster = { leader: 'c', replicas: [{ name: 'a' }, { name: 'b' }] }
  const listing = { total: 1, limit: 256, streams: [{ ...streamOf('7_a'), cluster }] }
  const successors: string[] = []
  const request = async (subject: string, body: unknown) => {
    if (subject.includes('STEPDOWN')) successors.push(JSON.parse(String(body)).placement.preferred)
    return Buffer.from(JSON.stringify({ ...listing, cluster, seq: 1 }))
  }
  let now = 10_000
  const replicaStreams = new JetStreamReplicas({ ...natsWith([]), request }, () => now)
  const write = () => replicaStreams.stream('7_a').append(Buffer.alloc(24), 0)
  await write()
  await replicaStreams.list()
  for (const ms of [0, 5_000]) {
    replicaStreams.trust.failed('c', ms)
    replicaStreams.trust.returned('c', ms)
  }
  for (; now < 16_000; now += 2_000) for (let i = 0; i < 2; i++) await write()
  assert.deepEqual(successors, ['b', 'a', 'b'])
})
