import assert from 'node:assert/strict'
import { test } from 'node:test'

import { silentLogger } from '@tsq/daemon'
import { ProcessClock, Timeline } from '@tsq/testing/simulation'

import type { Status } from '../../src/partitions/peers/status.ts'
import { reachIn, reachText } from '../../src/partitions/reach-probe.ts'
import { isWorseOff, NO_REACH, type Reach, ReachWatch } from '../../src/partitions/reach.ts'

const works = (...lacking: number[]): Reach => ({ lacking, hasQuorum: true })
const waits = (...lacking: number[]): Reach => ({ lacking, hasQuorum: false })
const ALL = [0, 1, 2, 3]

for (const [situation, own, others, expected] of [
  ['it hears every leader without a quorum of its own', waits(), [works(), works()], false],
  ['only it has lost NATS', waits(...ALL), [works(), works()], true],
  ['its machine reaches no other', waits(...ALL), ['lost', 'lost'], true],
  ['it does not hear one leader', works(1), ['lost', works()], true],
  ['NATS is down for all', waits(...ALL), [waits(...ALL), waits(...ALL)], false],
  ['NATS is down for all, and a node has died', waits(...ALL), [waits(...ALL), 'lost'], false],
  ['NATS is down, and the HTTP ports are closed', waits(...ALL), ['unknown', 'unknown'], false],
  ['NATS is down, one node has died, and one is old', waits(...ALL), ['lost', 'unknown'], false],
  ['JetStream has no quorum, and it leads most shards', waits(0, 1, 2), [waits(3), waits()], false],
  ['two of five nodes are cut off together', waits(0), [NO_REACH, 'lost', 'lost', 'lost'], true],
  ['it restores the shard of the only other node', works(1), ['lost'], false],
  ['a shard has no leader anywhere', works(1), [works(1), works(1)], false],
  ['another node lacks fewer shards, but others', works(0, 1), [works(2), works(0, 3)], false],
  ['it is cut off while a shard has no leader', waits(...ALL), [works(1), works(1)], true],
  ['it is the only node', waits(...ALL), [], false],
] as const) {
  test(`a node is ${expected ? '' : 'not '}worse off when ${situation}`, () => {
    assert.equal(isWorseOff(own, others), expected)
  })
}

const SILENT = undefined

/** A node that hears two others, until `isHeard` is cleared. */
function watched() {
  const timeline = new Timeline()
  const state = { own: works(), others: works() as Reach | undefined, isHeard: true, asked: 0 }
  const watch = new ReachWatch({
    clock: new ProcessClock(timeline, 0),
    logger: silentLogger(),
    askNode: async () => (state.asked++, state.others),
    own: () => state.own,
    isHeard: () => state.isHeard,
  })
  const hear = (): void => {
    for (const address of ['a:1', 'b:1', 'b:0']) watch.heard({ id: address, address } as Status)
  }
  hear()
  const pass = async (seconds: number): Promise<boolean> => {
    for (let i = 0; i < seconds; i++) {
      await timeline.pass(1_000)
      if (state.isHeard) hear()
      await watch.tick(true)
    }
    return watch.isCutOff
  }
  return { state, watch, pass }
}

for (const [situation, before, isHeard, expected] of [
  ['have answered before', [works()], false, true],
  ['began to listen late', [SILENT, works()], false, true],
  ['have missed one test', [works(), SILENT], false, true],
  ['have never answered', [SILENT], false, false],
  ['stopped answering long ago', [works(), SILENT, SILENT], false, false],
  ['are heard through NATS', [works()], true, false],
] as const) {
  test(`without a quorum, silent nodes that ${situation} ${expected ? 'show a' : 'show no'} cut`, async () => {
    const { state, pass } = watched()
    for (state.others of before) await pass(60)
    Object.assign(state, { own: waits(1), others: SILENT, isHeard })
    assert.equal(await pass(30), expected)
  })
}

test('a node is cut off after 8 s on end, and until it reaches every shard', async () => {
  const { state, pass } = watched()
  assert.deepEqual([await pass(5), state.asked], [false, 2])
  state.own = waits(1)
  assert.equal(await pass(7), false)
  state.others = waits(1)
  assert.equal(await pass(30), false)
  state.others = SILENT
  state.isHeard = false
  assert.deepEqual([await pass(8), await pass(1), await pass(600)], [false, true, true])
  state.own = works()
  assert.equal(await pass(1), false)
})

for (const [situation, own, others, expected] of [
  ['reaches every shard', waits(), works(), true],
  ['lacks no more shards than the others', waits(1), works(1), true],
  ['finds the others without a quorum too', waits(1), waits(1), false],
] as const) {
  test(`a cut-off node that ${situation} ${expected ? 'waits' : 'does not wait'} for its own quorum`, async () => {
    const { state, pass } = watched()
    state.own = waits(...ALL)
    assert.equal(await pass(9), true)
    Object.assign(state, { own, others })
    assert.equal(await pass(5), expected)
    state.own = { ...own, hasQuorum: true }
    assert.equal(await pass(1), false)
  })
}

test('a node that has left is forgotten while the cluster works', async () => {
  const { state, watch, pass } = watched()
  state.isHeard = false
  await pass(59)
  assert.deepEqual([...watch.nodes.keys()], ['a:1', 'b:1'])
  await pass(2)
  assert.equal(watch.nodes.size, 0)
})

test('nodes read what the probe says, and nothing else', () => {
  for (const reach of [works(), works(3), waits(), waits(0, 12)]) {
    assert.deepEqual(reachIn(200, reachText(reach)), reach)
  }
  assert.equal(reachText(works()), 'OK')
  assert.equal(reachIn(503, 'NOK - cut off from the cluster'), NO_REACH)
  assert.equal(reachIn(404, '{"message":"NOT_FOUND"}'), undefined)
  assert.equal(reachIn(503, '<html>'), undefined)
  assert.equal(reachIn(200, 'OK, says a proxy'), undefined)
})
