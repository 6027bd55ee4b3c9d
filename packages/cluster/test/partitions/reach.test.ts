import assert from 'node:assert/strict'
import { test } from 'node:test'

import { silentLogger } from '@tsq/daemon'
import { ProcessClock, Timeline } from '@tsq/testing/simulation'

import type { Status } from '../../src/partitions/peers/peers.ts'
import { reachIn, reachText } from '../../src/partitions/reach-probe.ts'
import { isWorseOff, NO_REACH, type Reach, ReachWatch } from '../../src/partitions/reach.ts'

const works = (lacking = 0): Reach => ({ lacking, hasQuorum: true })
const waits = (lacking: number): Reach => ({ lacking, hasQuorum: false })
const SILENT = undefined

for (const [situation, own, others, expected] of [
  ['it hears every leader without a quorum of its own', waits(0), [works(), works()], false],
  ['only it has lost NATS', waits(4), [works(), works()], true],
  ['its machine reaches no other', waits(4), [SILENT, SILENT], true],
  ['it does not hear one leader', works(1), [SILENT, works()], true],
  ['NATS is down for all', waits(4), [waits(4), waits(4)], false],
  ['NATS is down for all, and a node has died', waits(4), [waits(4), SILENT], false],
  ['JetStream has no quorum, and it leads most shards', waits(3), [waits(1), waits(0)], false],
  ['two of five nodes are cut off together', waits(4), [NO_REACH, SILENT, SILENT, SILENT], true],
  ['it restores the shard of the only other node', works(1), [SILENT], false],
  ['a shard has no leader anywhere', works(1), [works(1), works(1)], false],
  ['it is cut off while a shard has no leader', waits(4), [works(1), works(1)], true],
  ['it is the only node', waits(4), [], false],
] as const) {
  test(`a node is ${expected ? '' : 'not '}worse off when ${situation}`, () => {
    assert.equal(isWorseOff(own, others), expected)
  })
}

/** A node that has heard two others. */
function watched() {
  const timeline = new Timeline()
  const state = { own: works(), others: works() as Reach | undefined, asked: 0 }
  const watch = new ReachWatch({
    clock: new ProcessClock(timeline, 0),
    logger: silentLogger(),
    askNode: async () => (state.asked++, state.others),
    own: () => state.own,
  })
  for (const address of ['a:1', 'b:1', 'b:0']) watch.heard({ address } as Status)
  const pass = async (seconds: number): Promise<boolean> => {
    for (let i = 0; i < seconds; i++) {
      await timeline.pass(1_000)
      await watch.tick()
    }
    return watch.isCutOff
  }
  return { state, watch, pass }
}

test('a node is cut off after 8 s on end, and until it reaches every shard', async () => {
  const { state, pass } = watched()
  assert.deepEqual([await pass(5), state.asked], [false, 0])
  state.own = waits(1)
  assert.equal(await pass(7), false)
  state.others = waits(1)
  assert.equal(await pass(30), false)
  state.others = SILENT
  assert.deepEqual([await pass(8), await pass(1), await pass(600)], [false, true, true])
  state.own = works()
  assert.equal(await pass(1), false)
})

test('a node that has left is forgotten while the cluster works', async () => {
  const { watch, pass } = watched()
  await pass(59)
  assert.deepEqual([...watch.nodes.keys()], ['a:1', 'b:1'])
  await pass(2)
  assert.equal(watch.nodes.size, 0)
})

test('nodes read what the probe says, and nothing else', () => {
  for (const reach of [works(), works(3), waits(0), waits(12)]) {
    assert.deepEqual(reachIn(200, reachText(reach)), reach)
  }
  assert.equal(reachText(works()), 'OK')
  assert.equal(reachIn(503, 'NOK - cut off from the cluster'), NO_REACH)
  assert.equal(reachIn(404, '{"message":"NOT_FOUND"}'), undefined)
  assert.equal(reachIn(503, '<html>'), undefined)
  assert.equal(reachIn(200, 'OK, says a proxy'), undefined)
})
