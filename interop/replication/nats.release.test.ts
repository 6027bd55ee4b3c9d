// Replicated topics against a real cluster of NATS servers: every request that nsqd makes of it.
import assert from 'node:assert/strict'
import { readFileSync, writeFileSync } from 'node:fs'
import { test } from 'node:test'
import { silentLogger } from '@tsq/daemon'
import { connectNats, type NatsLink, type NatsOptions } from '@tsq/cluster/nats'
import { makeCertificates, NatsCluster, onceRouted, TempFolder, until } from '@tsq/testing'
import { buildNatsServer } from '../build.ts'
import { prepareOrSkip } from '../skip.ts'
import { makeOperation } from './credentials.ts'

const OWNER = 1
const BATCH = 4
const MIB = 1024 * 1024
/** After a read that takes longer, the client asks for smaller pieces. */
const SLOW_READ_MS = 750

/** NATS treats a record as opaque, and our client reads only the kind of its first entry. */
function record(kind: number, bytes = 100): Buffer {
  return Buffer.alloc(bytes, kind)
}

function connect(nats: NatsCluster, options: Partial<NatsOptions> = {}): Promise<NatsLink> {
  return connectNats({
    servers: nats.urls,
    credentials: '',
    tls: {},
    monitor: nats.monitors,
    name: 'test',
    logger: silentLogger(),
    ...options,
  })
}

/** Creates a stream with one replica in memory, which is faster. */
function createSmall(connection: NatsLink, streamName: string): Promise<Buffer> {
  const config = {
    name: `TSQ_${streamName}`,
    subjects: [`tsq.home.${streamName}`],
    storage: 'memory',
  }
  return connection.request(`$JS.API.STREAM.CREATE.TSQ_${streamName}`, JSON.stringify(config))
}

/**
 * Returns the results of consecutive reads, and how many came before the first slow one. A read may reach a replica that
 * does not have the newest records yet.
 */
async function readUpTo({ replicaStreams }: NatsLink, streamName: string, last: number) {
  const pieces: Awaited<ReturnType<typeof replicaStreams.read>>[] = []
  let fastPieces = Infinity
  for (let from = 1; from <= last; from = pieces.at(-1)!.at(-1)!.number + 1) {
    await until(`a replica has record ${from}`, async () => {
      const startMs = performance.now()
      const piece = await replicaStreams.read(streamName, from)
      if (performance.now() - startMs > SLOW_READ_MS)
        fastPieces = Math.min(fastPieces, pieces.length)
      if (piece.length > 0) pieces.push(piece)
      return piece.length > 0
    })
  }
  return { pieces, fastPieces }
}

test('replica streams on a NATS cluster', async (t) => {
  const program = await prepareOrSkip(t, buildNatsServer)
  if (program === undefined) return
  await using nats = await NatsCluster.start(program)
  await using connection = await connect(nats)
  const { replicaStreams } = connection

  await t.test('clusters with different names do not see each other', async () => {
    await using eu = await connect(nats, { clusterName: 'eu' })
    await using euTest = await connect(nats, { clusterName: 'eu_1' })
    const clusters = [replicaStreams, eu.replicaStreams, euTest.replicaStreams]
    for (const [i, cluster] of clusters.entries()) {
      await cluster.create('1_same', 1, `key${i}`)
      assert.equal(
        await onceRouted(() => cluster.stream('1_same').append(record(OWNER, 100 + i), 0)),
        1,
      )
    }
    for (const [i, cluster] of clusters.entries()) {
      assert.deepEqual(
        (await cluster.list()).map(({ streamName, key }) => [streamName, key]),
        [['1_same', `key${i}`]],
      )
      assert.equal((await cluster.lastOwner('1_same'))?.record.length, 100 + i)
      await cluster.delete('1_same')
    }
  })

  await t.test(
    'records of the largest size are read in pieces, until they are purged',
    async () => {
      await replicaStreams.create('1_large', 1, 'key')
      const stream = replicaStreams.stream('1_large')
      const bytes = connection.maxRecordBytes
      assert.equal(bytes, MIB - 1024)
      for (let last = 0; last < 40; last++)
        await onceRouted(() => stream.append(record(last, bytes), last))
      assert.deepEqual(await stream.firstFrom(7), { number: 7, record: record(6, bytes) })
      for (const server of nats.servers) {
        await until(
          `${server.name} has all`,
          async () => (await server.recordsOf('TSQ_1_large')) === 40,
        )
      }
      const { pieces, fastPieces } = await readUpTo(connection, '1_large', 40)
      // Four records a piece make ten pieces at most. read-budget.test.ts simulates a link that is too slow for that.
      for (const piece of pieces.slice(0, -1).slice(0, fastPieces)) {
        assert.ok(
          piece.length >= 4,
          `pieces of ${pieces.map(({ length }) => length).join(', ')} records`,
        )
      }
      const largest = Math.max(...pieces.map((piece) => piece.length))
      assert.ok(largest > 1 && largest < 20, `${largest} records`)
      const read = pieces.flat()
      assert.equal(read.length, 40)
      read.forEach(({ number, record: found }, i) => {
        assert.equal(number, i + 1)
        assert.ok(found.equals(record(i, bytes)))
      })
      assert.deepEqual(await replicaStreams.read('1_large', 41), [])
      await replicaStreams.purge('1_large', 40)
      const isPurged = async (): Promise<boolean> =>
        (await replicaStreams.read('1_large', 1))[0]?.number === 40
      await until('a replica has purged', isPurged)
      assert.equal((await stream.firstFrom(7))?.number, 40)
      const view = (await replicaStreams.list()).find(({ streamName }) => streamName === '1_large')
      assert.ok(view !== undefined && view.first === 40 && view.last === 40 && view.bytes < 2 * MIB)
    },
  )

  await t.test('a stream accepts writes again after a leader change', async () => {
    await replicaStreams.create('1_killed', 1, 'key')
    const stream = replicaStreams.stream('1_killed')
    await onceRouted(() => stream.append(record(OWNER), 0))
    const leader = await nats.leaderOf('TSQ_1_killed')
    assert.ok(leader)
    await leader.kill()
    const isWritten = async (): Promise<boolean> => {
      try {
        return (
          (await stream.append(record(BATCH), 1)) === 2 || (await stream.firstFrom(2)) !== undefined
        )
      } catch {
        return false
      }
    }
    await until('the record is taken', isWritten, { everyMs: 100 })
    await nats.start()
    assert.equal((await readUpTo(connection, '1_killed', 2)).pieces.flat().length, 2)
  })

  await t.test('the client leaves a paused server, even if that reads nothing', async () => {
    // The others take a while to notice that the previous server is back.
    const isMade = (): Promise<boolean> =>
      replicaStreams.create('1_paused', 1, 'key').then(
        () => true,
        () => false,
      )
    await until('a stream can be created', isMade, { everyMs: 100 })
    const stream = replicaStreams.stream('1_paused')
    const left = nats.servers.find(({ url }) => url === connection.server)
    assert.ok(left)
    left.pause()
    try {
      await left.paused()
      // Enough to fill the socket buffers.
      const waiting = Array.from({ length: 20 }, () => stream.append(record(OWNER, MIB / 2), 0))
      await new Promise((resolve) => setImmediate(resolve))
      connection.reconnect()
      for (const one of waiting) await assert.rejects(one)
      await until('another server is connected', () => connection.isConnected)
      assert.notEqual(connection.server, left.url)
    } finally {
      left.resume()
    }
    await nats.healthy()
  })

  await t.test('all streams are listed, however many there are', async () => {
    const before = (await replicaStreams.list()).length
    const made = Array.from({ length: 300 }, (_, i) => `${i}_many`)
    await Promise.all(made.map((streamName) => createSmall(connection, streamName)))
    // A stream's leader confirms it before the meta leader, which lists the streams, may know of it.
    await until('the meta leader knows all streams', async () => {
      const names = await connection.request('$JS.API.STREAM.NAMES', '{"subject":"tsq.home.*"}')
      return JSON.parse(names.toString()).total === before + made.length
    })
    const listed = await replicaStreams.list()
    assert.equal(listed.length, before + made.length)
    assert.equal(new Set(listed.map(({ streamName }) => streamName)).size, listed.length)
    await Promise.all(made.map((streamName) => replicaStreams.delete(streamName)))
  })

  await t.test('without a quorum nothing is written, and no data is lost', async () => {
    await replicaStreams.create('23_alone', 23, 'key')
    const [, second, third] = nats.servers
    await second!.kill()
    await third!.kill()
    await assert.rejects(replicaStreams.stream('23_alone').append(record(OWNER), 0))
    const hasLeader = async (): Promise<boolean> => {
      const views = await replicaStreams.list().catch(() => [])
      return views.some((view) => view.streamName === '23_alone' && view.hasLeader)
    }
    // A leader needs some seconds to notice that it is alone.
    const isLeft = async (): Promise<boolean> => !(await hasLeader())
    await until('the stream has no leader', isLeft, { everyMs: 100, timeoutMs: 30_000 })
    await nats.start()
    await until('it is led again', hasLeader, { everyMs: 100 })
  })
})

// The procedure for a new machine in docs/guides/run/administration.md.
test('a server that returns with an empty disk restores its replicas', async (t) => {
  const program = await prepareOrSkip(t, buildNatsServer)
  if (program === undefined) return
  await using nats = await NatsCluster.start(program)
  await using connection = await connect(nats)
  const { replicaStreams } = connection
  await replicaStreams.create('1_replaced', 1, 'key')
  const stream = replicaStreams.stream('1_replaced')
  for (let last = 0; last < 20; last++)
    await onceRouted(() => stream.append(record(last, MIB / 2), last))
  const lost = nats.servers.find(({ url }) => url !== connection.server)!
  await lost.lose()
  lost.start()
  await lost.healthy()
  assert.equal(await lost.recordsOf('TSQ_1_replaced'), 20)
})

test('with TLS, and credentials that allow no more than tsq needs', async (t) => {
  const program = await prepareOrSkip(t, buildNatsServer)
  if (program === undefined) return
  using folder = new TempFolder('credentials')
  const { cert, key, ca } = makeCertificates('intermediate')
  const { config, credentials } = makeOperation()
  const file = folder.at('tsq.creds')
  writeFileSync(file, credentials)
  const tls = `tls { cert_file: "${cert}", key_file: "${key}" }`
  await using nats = await NatsCluster.start(program, {
    config: `${tls}\n${config}`,
    login: { credentialsFile: file, tls: { caFile: ca } },
  })
  const servers = nats.urls.map((url) => url.replace('nats:', 'tls:'))
  const trusted = { ca: readFileSync(ca) }

  await using connection = await connect(nats, { servers, credentials: file, tls: trusted })
  const { replicaStreams } = connection
  await replicaStreams.create('1_secret', 1, 'key')
  assert.equal(
    await onceRouted(() => replicaStreams.stream('1_secret').append(record(OWNER), 0)),
    1,
  )
  assert.equal((await readUpTo(connection, '1_secret', 1)).pieces.flat().length, 1)
  assert.equal((await replicaStreams.lastOwner('1_secret'))?.number, 1)
  await replicaStreams.purge('1_secret', 1)
  assert.equal((await replicaStreams.list()).length, 1)
  await replicaStreams.delete('1_secret')
})

test('servers that sync only periodically are refused, if their monitoring port is known', async (t) => {
  const program = await prepareOrSkip(t, buildNatsServer)
  if (program === undefined) return
  await using nats = await NatsCluster.start(program, { syncInterval: '2m' })
  await assert.rejects(connect(nats), /set sync_interval: always/)
  await using connection = await connect(nats, { monitor: [] })
  assert.ok(connection.isConnected)
})
