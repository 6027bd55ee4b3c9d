// What a killed node of each release has left: channels `c` and `idle` of topic `t`, each with the
// messages `four` and `five`, and `max_attempts=3`.

import { readdirSync, readFileSync } from 'node:fs'
import path from 'node:path'

import type { MemoryFiles } from '@tsq/broker'
import { REPOSITORY } from '@tsq/testing'

import { emptyDisk } from '../disks.ts'
import type { MemoryStreams } from '../stream/memory-streams.ts'

const FOLDER = path.join(REPOSITORY, 'packages/cluster/test/replication/released')

interface Fixture {
  readonly home: string
  readonly key: string
  readonly files: Readonly<Record<string, string>>
  readonly records: readonly string[]
}

export const RELEASES = readdirSync(FOLDER)
  .filter((file) => file.endsWith('.json'))
  .map((file) => path.basename(file, '.json'))

/** Creates the stream of node 1. Returns its name, and the node's disk. */
export async function loadReleased(
  release: string,
  streams: MemoryStreams,
): Promise<{ streamName: string; disk: MemoryFiles }> {
  const text = readFileSync(path.join(FOLDER, `${release}.json`), 'utf8')
  const { home: streamName, key, files, records } = JSON.parse(text) as Fixture
  await streams.create(streamName, 1, key)
  for (const [last, record] of records.entries())
    await streams.stream(streamName).append(Buffer.from(record, 'base64'), last)
  const disk = emptyDisk()
  disk.makeFolder('/data/topics')
  disk.makeFolder('/data/topics/t')
  for (const [file, content] of Object.entries(files))
    disk.replace(`/data/topics/${file}`, Buffer.from(content, 'base64'), true)
  return { streamName, disk }
}
