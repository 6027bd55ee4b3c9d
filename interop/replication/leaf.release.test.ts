// A leaf node drops its link to the hub for any message over `max_payload`, responses of JetStream included.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import { silentLogger } from '@tsq/daemon'
import { connectNats } from '@tsq/cluster/nats'
import { NatsCluster, until } from '@tsq/testing'

import { buildNatsServer } from '../build.ts'
import { prepareOrSkip } from '../skip.ts'
import { startSingleServer } from './single-server.ts'

const OWNER = 1
const BATCH = 4

test('no response exceeds the smallest payload limit behind a leaf node', async (t) => {
  const program = await prepareOrSkip(t, buildNatsServer)
  if (program === undefined) return
  const limit = 'max_payload: 65536'
  const config = `${limit}\nleafnodes { listen: "127.0.0.1:-1" }`
  await using nats = await NatsCluster.start(program, { domain: 'hub', config })
  const { leaf: hub } = (await nats.servers[0]!.get('/varz')) as { leaf: { port: number } }
  await using leaf = await startSingleServer(
    program,
    `${limit}\nleafnodes { remotes [{ url: "nats://127.0.0.1:${hub.port}" }] }`,
  )
  const options = { credentials: '', tls: {}, monitor: [], name: 'test', logger: silentLogger() }
  await using link = await connectNats({ ...options, servers: [leaf.address], domain: 'hub' })
  const streams = link.replicaStreams
  await until('the hub answers', () => streams.list().then(Boolean, () => false))
  await streams.create('1_large', 1, 'key')
  const stream = streams.stream('1_large')

  await t.test('records of the largest size', async () => {
    for (const [last, kind] of [OWNER, BATCH].entries()) {
      const stored = { number: last + 1, record: Buffer.alloc(link.maxRecordBytes, kind) }
      await until('it is written', () =>
        stream.append(stored.record, last).then(
          () => true,
          () => false,
        ),
      )
      assert.deepEqual(await stream.firstFrom(last + 1), stored)
    }
    assert.equal((await streams.lastOwner('1_large'))?.record.length, link.maxRecordBytes)
    // A read may reach a replica that lags.
    let first: number | undefined
    await until('a replica has a record', async () => {
      first = (await streams.read('1_large', 1))[0]?.number
      return first !== undefined
    })
    assert.equal(first, 1)
  })

  await t.test('a list of many streams', async () => {
    for (let i = 0; i < 120; i++) {
      const small = { name: `TSQ_${i}_many`, subjects: [`tsq.home.${i}_many`], storage: 'memory' }
      await link.request(`$JS.API.STREAM.CREATE.${small.name}`, JSON.stringify(small))
    }
    const views = await streams.list()
    assert.equal(views.filter(({ hasLeader }) => hasLeader).length, 121)
  })

  await t.test('a catalog entry, which is refused if it could not be read back', async () => {
    const { catalog } = link.transport
    await assert.rejects(catalog.put('t', Buffer.alloc(50_000), 0), /raise max_payload/)
    const value = Buffer.alloc(48_384)
    await until('it is written', () =>
      catalog.put('t', value, 0).then(
        () => true,
        () => false,
      ),
    )
    assert.deepEqual(await catalog.firstFrom(1), { revision: 1, value })
  })

  await t.test('a deleted stream is reported as gone', async () => {
    await streams.delete('1_large')
    // A replica serves reads until it learns of the deletion.
    const reading = until('a read fails', () => streams.read('1_large', 1).then(() => false))
    await assert.rejects(reading, { name: 'StreamGone' })
  })
})
