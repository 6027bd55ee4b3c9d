// Real NATS servers return from an outage without their latest records.

import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { cpSync, readFileSync, renameSync, rmSync } from 'node:fs'
import { test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import { promisify } from 'node:util'
import { ReplicatedCluster } from '@tsq/testing/cluster'
import { scriptOf } from '@tsq/testing'
import { buildNatsServer } from '../build.ts'
import { prepareOrSkip } from '../skip.ts'

const TSQ = scriptOf('tsq')
const PARTITIONS = 2
const COUNT = 3_000

async function tsq({ nodes }: ReplicatedCluster, ...args: string[]): Promise<string> {
  const addresses = nodes.map(({ httpAddress }) => `--nsqd-http-address=${httpAddress}`)
  return (await promisify(execFile)(process.execPath, [TSQ, ...args, ...addresses])).stdout
}

function publish({ nodes }: ReplicatedCluster, from: number): Promise<void> {
  const bodies = Array.from({ length: COUNT }, (_, i) => JSON.stringify({ key: from + i }))
  return nodes[0]!.postOk('/mpub?topic=orders', bodies.join('\n'))
}

async function depthOf({ nodes }: ReplicatedCluster): Promise<number> {
  const channels = await Promise.all(nodes.map((node) => node.channel('orders', 'billing')))
  return channels.reduce((sum, channel) => sum + (channel?.depth ?? 0), 0)
}

test('tsq stranded deliver publishes exactly what a rollback has lost', async (t) => {
  const natsServer = await prepareOrSkip(t, buildNatsServer)
  if (natsServer === undefined) return
  await using cluster = await ReplicatedCluster.start({
    natsServer,
    flags: ['--replicate-standby'],
  })
  const { nats, nodes } = cluster
  await cluster.createPartitioned('orders', { partitions: PARTITIONS, order_by: 'json:/key' }, [
    'billing',
  ])
  await publish(cluster, 0)
  const stores = nats.servers.map(
    ({ configFile }) => /store_dir: "(.*?)"/.exec(readFileSync(configFile, 'utf8'))![1]!,
  )
  for (const server of nats.servers) server.pause()
  await Promise.all(nats.servers.map((server) => server.paused()))
  for (const store of stores) cpSync(store, `${store}.older`, { recursive: true })
  for (const server of nats.servers) server.resume()
  await publish(cluster, COUNT)

  await Promise.all(nodes.map((node) => node.end('SIGKILL')))
  await Promise.all(nats.servers.map((server) => server.kill()))
  for (const store of stores) {
    rmSync(store, { recursive: true })
    renameSync(`${store}.older`, store)
  }
  await nats.start()
  await Promise.all(nodes.map((node) => node.restart()))
  await cluster.leaders('orders')
  await publish(cluster, 2 * COUNT)
  for (let tries = 0; ; tries++) {
    const listed = await tsq(cluster, 'stranded', 'list')
    if (listed.match(/stranded$/gm)?.length === PARTITIONS) break
    assert.ok(tries < 30, listed)
    await sleep(1_000)
  }
  await assert.rejects(tsq(cluster, 'status'), { stdout: /tsq\s+stranded\s+deliver/ })
  await tsq(cluster, 'stranded', 'deliver', '--dry-run')
  assert.equal(await depthOf(cluster), 2 * COUNT)
  t.diagnostic(await tsq(cluster, 'stranded', 'deliver'))
  assert.equal(await depthOf(cluster), 3 * COUNT)
  assert.equal(await tsq(cluster, 'stranded', 'list'), 'no stranded copies\n')
})
