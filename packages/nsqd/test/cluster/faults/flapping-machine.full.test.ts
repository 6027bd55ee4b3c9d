// `simulation/limping/intermittent` has every such fault, with clients.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import { SEED } from '@tsq/testing'

import { FAULTS } from '../simulation/limping/faults.ts'
import { runIntermittent } from '../simulation/limping/intermittent/scenario.ts'
import { placeLeaders, startMachines } from '../simulation/limping/scenario.ts'

test('a machine with short dropouts loses its roles, and takes the shards when it is the last', async () => {
  const [cluster, machines] = await startMachines(SEED, false, 1)
  const { timeline, nodes } = cluster
  const node = nodes[0]!
  const { shards } = node.coordinator
  await timeline.pass(4_000)
  placeLeaders(machines, 0)
  for (const led of [1, 0]) {
    FAULTS['each process: frozen']!.begin({ cluster, machines, node, ms: 2_100 })
    await timeline.pass(10_000)
    assert.equal(shards.led.size, led)
    assert.equal(node.replication.whyAvoided, led === 0 ? 'it keeps failing' : undefined)
  }
  await timeline.pass(55_000)
  assert.deepEqual([node.replication.whyAvoided, shards.led.size], [undefined, 0])
  for (const { shards: other } of nodes.slice(1).map(({ coordinator }) => coordinator)) {
    for (const led of other.led.values()) {
      const standby = other.standbyOf(led)?.address
      assert.ok(standby !== undefined && standby !== node.coordinator.peers.self.address)
      assert.notEqual(machines.jetStream.group(`shards ${led.shard}`).leaders[0]!.server.machine, 0)
    }
  }
  for (const other of nodes.slice(1)) other.kill()
  assert.ok(await timeline.until(() => shards.led.size === 3, 9_000))
})

test('a machine that is away for 8 s in every 20 pauses no key after its second dropout', async () => {
  const row = { fault: 'machine: cut, long dropouts', natsLeader: 0 } as const
  assert.deepEqual((await runIntermittent(SEED, row)).violations, [])
})

test('a leader that has lost its shard because it could not write is not its own successor', async (t) => {
  const [{ timeline, nodes }, machines] = await startMachines(SEED, false, 0)
  const leaderOf = () => nodes.find(({ coordinator }) => coordinator.shards.led.has(0))
  const former = leaderOf()
  const stall = t.mock.method(machines.jetStream.group('shards 0'), 'propose', () => undefined)
  await timeline.pass(8_000)
  // As when a publish has waited for the quorum in vain.
  former!.coordinator.shards.led.get(0)!.onStorageFailure()
  assert.ok(await timeline.until(() => leaderOf() === undefined, 1_000))
  stall.mock.restore()
  assert.ok(await timeline.until(() => leaderOf() !== undefined, 2_000))
  assert.notEqual(leaderOf()!.nodeId, former!.nodeId)
})
