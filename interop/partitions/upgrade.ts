// Upgrades a cluster with a partitioned topic node by node, under the load of NSQ's clients.

import { existsSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { SEED } from '@tsq/testing'
import { Network, type ReplicatedNode } from '@tsq/testing/cluster'
import { preparePrograms } from './clients/programs.ts'
import { assertNoViolations, NSQD, Scenario, summarize } from './scenario.ts'
import { createPartitioned, TOPIC } from './topic.ts'

const USAGE = `Usage: node interop/dist/partitions/upgrade.js <older-checkout>

The older checkout must be built. Needs root.`
const PER_SECOND = 30

function fail(text: string): never {
  process.stderr.write(`${text}\n`)
  process.exit(2)
}

/** The exit is awaited afterwards, because a shutdown waits for the handlers that the backlog holds up. */
async function stop({ load }: Scenario, node: ReplicatedNode): Promise<void> {
  await load.withBacklog(() => void node.end('SIGTERM'))
  await load.until(`${node.name} exits`, () => !node.isRunning)
}

async function upgrade(scenario: Scenario, node: ReplicatedNode): Promise<void> {
  const { load } = scenario
  await stop(scenario, node)
  await node.restartAs(NSQD)
  await load.untilRecovered()
  scenario.log(`${node.name} is upgraded`)
}

/** Halfway, the last older node takes over from the newer ones, and so must read what they have written. */
async function upgradeCluster(scenario: Scenario): Promise<void> {
  const { cluster, channels } = scenario
  await createPartitioned(cluster, channels)
  await scenario.startLoad()
  const { load } = scenario
  const [first, second, third] = cluster.nodes as [ReplicatedNode, ReplicatedNode, ReplicatedNode]
  await upgrade(scenario, first)
  await upgrade(scenario, second)

  // A new node writes the catalog, and the older node applies it.
  const created = `topic=${TOPIC}&channel=mixed`
  await first.postOk(`/channel/create?${created}`)
  await cluster.until('the older node has the new channel', async () => {
    return (await third.channel(TOPIC, 'mixed')) !== undefined
  })

  // This gives every shard to a newer node.
  await stop(scenario, third)
  await third.restart()
  await load.untilRecovered()

  await load.withBacklog(() => first.end('SIGKILL'))
  await stop(scenario, second)
  await cluster.until('the older node leads every partition', async () =>
    (await cluster.leaders(TOPIC)).every((leader) => leader === third),
  )
  scenario.log(`${third.name} has taken over from the newer nodes`)
  await Promise.all([first.restartAs(NSQD), second.restartAs(NSQD)])
  await load.untilRecovered()
  await upgrade(scenario, third)

  const verdict = await scenario.verdict()
  console.log(summarize(verdict))
  assertNoViolations(verdict)
  scenario.pass()
}

const [older] = process.argv.slice(2)
if (older === undefined || !existsSync(join(older, 'packages', 'tsq', 'dist'))) fail(USAGE)

// Exiting kills the child processes; the next run removes the namespaces.
for (const signal of ['SIGINT', 'SIGTERM'] as const) process.once(signal, () => process.exit(1))

const programs = await preparePrograms()
const created = Network.create()
using network = typeof created === 'string' ? fail(created) : created
const command = [process.execPath, resolve(older, 'packages', 'tsq', 'bin', 'nsqd.js')]
await using scenario = await Scenario.start({
  command,
  name: 'upgrade',
  network,
  programs,
  perSecond: PER_SECOND,
  seed: SEED,
  log: console.error,
})
await upgradeCluster(scenario)
