// Prints a fixture: the data path and the replica stream of a killed node, written by a release's own code.
//
//   node write-fixture.js <built checkout of the release> > <release>.json

import { existsSync } from 'node:fs'
import path from 'node:path'

import type * as Nodes from '../nodes.ts'

// Up to 0.3.0, replication is part of nsqd's package.
const owner = existsSync(path.join(process.argv[2]!, 'packages/cluster')) ? 'cluster' : 'nsqd'
const support = path.resolve(process.argv[2]!, `packages/${owner}/dist/test/replication/nodes.js`)
const { finishAll, pass, twoNodes } = (await import(support)) as typeof Nodes

const { replicaStreams, first, second } = await twoNodes()
first.broker.topic('t').changeSettings({ max_attempts: 3 })
const reader = first.broker.subscribe('t', 'c')
await pass([first, second], 1_000)
finishAll(first, reader)
first.broker.channel('t', 'idle')
first.broker.publishMany('t', ['four', 'five'])
await pass([first, second], 30_000)

const names = [
  '.home',
  '.epoch',
  '.running',
  ...first.files.list('/data/topics/t').map((name) => `t/${name}`),
]
const files = Object.fromEntries(
  names.map((name) => [name, first.files.readWhole(`/data/topics/${name}`)!.toString('base64')]),
)
const home = first.replication.streamName!
const { key, records } = replicaStreams.byName.get(home)!
console.log(
  JSON.stringify({
    home,
    key,
    files,
    records: [...records.values()].map((record) => record.toString('base64')),
  }),
)
