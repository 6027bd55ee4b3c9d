// The `.home` files, records and owner records of earlier releases are read without loss.

import assert from 'node:assert/strict'
import { readdirSync, readFileSync } from 'node:fs'
import path from 'node:path'
import { test } from 'node:test'

import { emptyDisk } from '../disks.ts'
import { MemoryStreams } from '../stream/memory-streams.ts'
import { ADOPTED_MS, bodies, pass, TestNode } from '../nodes.ts'
import { REPOSITORY } from '@tsq/testing'

const FIXTURES = path.join(REPOSITORY, 'packages/cluster/test/replication/released')

async function load(name: string) {
  const {
    home: streamName,
    key,
    files,
    records,
  } = JSON.parse(readFileSync(path.join(FIXTURES, name), 'utf8'))
  const replicaStreams = new MemoryStreams()
  await replicaStreams.create(streamName, 1, key)
  for (const [last, record] of records.entries())
    await replicaStreams.stream(streamName).append(Buffer.from(record, 'base64'), last)
  const disk = emptyDisk()
  disk.makeFolder('/data/topics')
  disk.makeFolder('/data/topics/t')
  for (const [file, content] of Object.entries<string>(files))
    disk.replace(`/data/topics/${file}`, Buffer.from(content, 'base64'), true)
  return { streamName, replicaStreams, disk }
}

async function assertComplete(node: TestNode) {
  await pass([node], ADOPTED_MS)
  const readers = ['c', 'idle'].map((channel) => node.broker.subscribe('t', channel))
  await pass([node], 1_000)
  for (const reader of readers) assert.deepEqual(bodies(reader), ['four', 'five'])
  assert.equal(node.broker.channel('t', 'c').settings.maxAttempts, 3)
}

for (const name of readdirSync(FIXTURES).filter((file) => file.endsWith('.json'))) {
  test(`${name}: an upgraded node resumes its replica stream`, async () => {
    const { streamName, replicaStreams, disk } = await load(name)
    const node = new TestNode(1, replicaStreams, disk)
    await assertComplete(node)
    assert.equal(node.replication.streamName, streamName)
  })

  test(`${name}: another node adopts the stream`, async () => {
    await assertComplete(new TestNode(2, (await load(name)).replicaStreams))
  })
}
