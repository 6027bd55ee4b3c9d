// Upgrades a replicated cluster node by node under load. Its topic is partitioned from the start if the older release
// supports that, and otherwise after the upgrade.

import assert from 'node:assert/strict'
import { existsSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { checkHistory, SEED, sentSince } from '@tsq/testing'
import { Network, type ReplicatedNode } from '@tsq/testing/cluster'
import { preparePrograms } from './clients/programs.ts'
import { FAULTS } from './faults.ts'
import { assertNoViolations, NSQD, Scenario, summarize } from './scenario.ts'
import { createPartitioned, createUnpartitioned, PARTITIONED, TOPIC } from './topic.ts'

const USAGE = `Usage: node interop/dist/partitions/upgrade.js <older-checkout>

The older checkout must be built. Needs root.`
const PER_SECOND = 30
const FAULT = { isPartitioned: true, round: 1, partitionMs: 0, pauseMs: 0, awaitsBalancing: false }

function fail(text: string): never {
  process.stderr.write(`${text}\n`)
  process.exit(2)
}

async function upgrade(scenario: Scenario, node: ReplicatedNode): Promise<void> {
  const { load } = scenario
  await load.withBacklog(() => void node.end('SIGTERM'))
  await load.until(`${node.name} exits`, () => !node.isRunning)
  await node.restartAs(NSQD)
  await load.untilRecovered()
  scenario.log(`${node.name} is upgraded`)
}

async function assertRefused(scenario: Scenario, node: ReplicatedNode): Promise<void> {
  const { status, text } = await scenario.cluster.configure(TOPIC, PARTITIONED, node)
  scenario.log(`partitions, while an older node is live: HTTP ${status} ${text}`)
  assert.ok(status >= 400 && status < 500, `expected a refusal, got HTTP ${status}`)
  assert.match(text, /version|upgrade/i)
}

async function upgradeThenPartition(scenario: Scenario): Promise<void> {
  const { cluster, channels } = scenario
  await createUnpartitioned(cluster, channels)
  await scenario.startLoad()
  const { load } = scenario
  for (const node of cluster.nodes) {
    await upgrade(scenario, node)
    if (node !== cluster.nodes.at(-1)) await assertRefused(scenario, node)
  }

  // The switch happens with a backlog of unpartitioned messages, which must still be delivered.
  const start = await load.withBacklog(async () => {
    await createPartitioned(cluster, [])
    return load.history.length
  })
  scenario.log('the topic is partitioned')
  await load.untilRecovered()
  await FAULTS.machine(scenario, FAULT)
  await load.untilRecovered()

  const whole = await scenario.verdict()
  const partitioned = checkHistory(sentSince(load.history, start), channels)
  console.log(`whole run: ${summarize(whole)}\nsince partitioning: ${summarize(partitioned)}`)
  assert.deepEqual([...whole.violations.lost, ...whole.violations.unexpected], [])
  assertNoViolations(partitioned)
  scenario.pass()
}

/** Halfway, a new node is killed and comes back with the older release, which must read what the new one wrote. */
async function upgradePartitioned(scenario: Scenario, older: readonly string[]): Promise<void> {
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

  await load.withBacklog(() => first.end('SIGKILL'))
  await first.restartAs(older)
  await load.untilRecovered()
  scenario.log(`${first.name} is downgraded`)
  // The older nodes take over every partition from the only new one.
  await upgrade(scenario, second)
  await upgrade(scenario, third)
  await upgrade(scenario, first)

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
const hasPartitions = ['nsqd/src/cluster', 'cluster/src/partitions'].some((folder) =>
  existsSync(join(older, 'packages', folder, 'catalog')),
)
await (hasPartitions ? upgradePartitioned(scenario, command) : upgradeThenPartition(scenario))
