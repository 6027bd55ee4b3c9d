import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { existsSync, statSync, writeFileSync } from 'node:fs'
import { test } from 'node:test'

import { scriptOf, TempFolder } from '@tsq/testing'
import { openBroker } from 'tsq'

import { UpCluster } from './up-cluster.ts'

const TSQ = scriptOf('tsq')

async function get(cluster: UpCluster, node: string, target: string): Promise<string> {
  return (await fetch(`http://${await cluster.http(node)}${target}`)).text()
}

test("tsq up --config gives every nsqd an embedded broker's options", async () => {
  using queue = new TempFolder('up-config')
  const topics = [{ match: 'orders', dedupe_by: 'json:/id' }]
  const options = { ackAfter: 'fsync', newTopicChannels: ['send'], topics } as const
  await (await openBroker({ dataPath: queue.path, ...options })).close()
  await using cluster = await UpCluster.start((folder) => [
    `--config=${queue.at('embedded.cfg')}`,
    `--archive=${folder}/archive`,
    '--nsqd=2',
    '--nsqadmin=false',
  ])
  for (const node of ['nsqd-1', 'nsqd-2']) {
    await fetch(`http://${await cluster.http(node)}/topic/create?topic=orders`, { method: 'POST' })
    assert.match(await get(cluster, node, '/topic/settings?topic=orders'), /"json:\/id"/)
    assert.match(await get(cluster, node, '/config/ack_after'), /fsync/)
    const stats = await get(cluster, node, '/stats?format=json')
    assert.match(stats, /"channel_name":"archive".*"channel_name":"send"/)
  }
})

test('nsqd syncs by default, in folders that are private', async () => {
  let data = ''
  await using cluster = await UpCluster.start((folder) => {
    data = folder
    return ['--nsqadmin=false']
  })
  assert.match(await get(cluster, 'nsqd-1', '/config/ack_after'), /fsync/)
  const dataPath = await get(cluster, 'nsqd-1', '/config/data_path')
  assert.ok(dataPath.startsWith(data), dataPath)
  assert.equal(statSync(dataPath).mode & 0o077, 0)
})

test('the file overrides the default of --ack-after', async () => {
  await using cluster = await UpCluster.start((folder) => {
    writeFileSync(`${folder}/nsqd.cfg`, 'ack_after = "write"')
    return [`--config=${folder}/nsqd.cfg`, '--nsqadmin=false']
  })
  assert.match(await get(cluster, 'nsqd-1', '/config/ack_after'), /write/)
})

test('--ack-after overrides the file', async () => {
  await using cluster = await UpCluster.start((folder) => {
    writeFileSync(`${folder}/nsqd.cfg`, 'ack_after = "fsync"')
    return [`--config=${folder}/nsqd.cfg`, '--ack-after=write', '--nsqadmin=false']
  })
  assert.match(await get(cluster, 'nsqd-1', '/config/ack_after'), /write/)
})

test('tsq up refuses a missing or invalid file before it starts anything', () => {
  using folder = new TempFolder('up-config')
  writeFileSync(folder.at('invalid.cfg'), 'msg_timeout = "soon"')
  for (const file of ['missing.cfg', 'invalid.cfg']) {
    const args = [TSQ, 'up', '--base-port=0', `--config=${file}`]
    const options = { cwd: folder.path, encoding: 'utf8', timeout: 60_000 } as const
    const { status, stderr } = spawnSync(process.execPath, args, options)
    assert.equal(status, 1)
    assert.match(stderr, /^tsq up: invalid --config: .*(?:missing\.cfg|soon)/)
    assert.equal(existsSync(folder.at('tsq-data')), false)
  }
})
