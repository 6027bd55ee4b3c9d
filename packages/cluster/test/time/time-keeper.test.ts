import assert from 'node:assert/strict'
import { test } from 'node:test'

import { silentLogger } from '@tsq/daemon'
import { ProcessClock, START_WALL_MS, Timeline } from '@tsq/testing/simulation'

import type { Bus, BusHandler } from '../../src/replication/transport.ts'
import { SavedTime } from '../../src/time/saved-time.ts'
import { TimeKeeper } from '../../src/time/time-keeper.ts'
import { emptyDisk } from '../support/index.ts'

const HOUR_MS = 3_600_000
const SETTLE_MS = 16_000

function network() {
  const timeline = new Timeline()
  const subscribers: { subject: string; system: ProcessClock; handler: BusHandler }[] = []

  function add(aheadHours: number, files = emptyDisk()) {
    const system = new ProcessClock(timeline, aheadHours * HOUR_MS, timeline.now)
    const bus: Pick<Bus, 'publish' | 'subscribe'> = {
      subscribe: (subject, handler) => void subscribers.push({ subject, system, handler }),
      publish(subject, body) {
        for (const to of subscribers.filter((one) => one.subject === subject))
          to.system.after(5, () => to.handler(Buffer.from(body), () => undefined))
      },
    }
    const logger = silentLogger()
    files.makeFolder('/data')
    const saved = new SavedTime(files, '/data', logger)
    const keeper = new TimeKeeper(system, saved, logger, new AbortController().signal)
    keeper.listen(bus, String(subscribers.length))
    return { system, files, keeper }
  }
  type Node = ReturnType<typeof add>

  async function start(...nodes: Node[]): Promise<Node[]> {
    await timeline.wait(Promise.all(nodes.map(({ keeper }) => keeper.start())))
    return nodes
  }

  /** Checks the time and the timestamps of each node. */
  function assertAhead(nodes: readonly Node[], hours: number): void {
    const expectedMs = START_WALL_MS + timeline.now + hours * HOUR_MS
    for (const { keeper } of nodes) {
      const stamp = { high: 0, low: 0 }
      keeper.clock.stamp(stamp)
      for (const ms of [keeper.clock.wallMs(), (stamp.high * 2 ** 32 + stamp.low) / 1e6])
        assert.ok(Math.abs(ms - expectedMs) < 100, `off by ${ms - expectedMs} ms`)
    }
  }
  return { timeline, add, start, assertAhead }
}

for (const [clocks, expected] of [
  [[2], 2],
  [[2, 0], 0],
  [[-2, 0, 0], 0],
  [[0, 2, 0], 0],
  [[-2, -2, 0, 0, 0], 0],
  [[0, 1, 2], 0],
] as const) {
  test(`new nodes with clocks ahead by ${clocks.join(', ')} hours settle on ${expected}`, async () => {
    const { timeline, add, start, assertAhead } = network()
    const nodes = await start(...clocks.map((hours) => add(hours)))
    await timeline.pass(SETTLE_MS)
    assertAhead(nodes, expected)
  })
}

for (const hours of [2, -2]) {
  test(`a clock that is off by ${hours} hours does not move the one node that runs`, async () => {
    const { timeline, add, start, assertAhead } = network()
    const nodes = [...(await start(add(0))), ...(await start(add(hours)))]
    assertAhead(nodes, 0)
    await timeline.pass(SETTLE_MS)
    assertAhead(nodes, 0)
  })

  test(`a step of ${hours} hours shows only once most clocks have made it`, async () => {
    const { timeline, add, start, assertAhead } = network()
    const nodes = await start(add(0), add(0), add(0))
    for (const [i, expected] of [0, hours].entries()) {
      nodes[i]!.system.shiftWall(hours * HOUR_MS)
      assertAhead(nodes, 0)
      await timeline.pass(SETTLE_MS)
      assertAhead(nodes, expected)
    }
  })

  test(`two nodes return from an outage that has put one clock off by ${hours} hours`, async () => {
    const { timeline, add, start, assertAhead } = network()
    const [a, b] = await start(add(0), add(0))
    a!.system.isDead = b!.system.isDead = true
    await timeline.pass(60_000)
    assertAhead(await start(add(hours, a!.files), add(0, b!.files)), 0)
  })
}

test('a node that has never heard another follows its system clock', async () => {
  const { add, start, assertAhead } = network()
  const nodes = await start(add(2))
  nodes[0]!.system.shiftWall(-2 * HOUR_MS)
  assertAhead(nodes, 0)
})

test('neither late answers nor a brief step of two clocks move the time', async () => {
  const { timeline, add, start, assertAhead } = network()
  const nodes = await start(add(0), add(0), add(0))
  for (let second = 0; second < 60; second++) {
    if (second < 30 && second % 5 === 0) nodes[0]!.system.pauseFor(4_500)
    for (const { system } of nodes.slice(1)) {
      if (second === 38) system.shiftWall(HOUR_MS)
      if (second === 42) system.shiftWall(-HOUR_MS)
    }
    await timeline.pass(1_000)
    assertAhead(nodes, 0)
  }
})

test('the saved time corrects a clock before any node answers', async () => {
  const { add, start, assertAhead } = network()
  const [wrong] = await start(add(2), add(0), add(0))
  assertAhead(
    [2, 0, -2].map((hours) => add(hours, wrong!.files)),
    0,
  )
})

/** Two nodes have saved the time and stopped. */
async function afterOutage() {
  const net = network()
  const [a, b] = await net.start(net.add(0), net.add(0))
  a!.system.isDead = b!.system.isDead = true
  return { ...net, first: a!.files, second: b!.files }
}

function marginHours({ keeper }: { keeper: TimeKeeper }, limitMs = HOUR_MS): number {
  return Math.round(keeper.clock.ageMarginMs(limitMs) / HOUR_MS)
}

test('a clock that is ahead and starts alone, even twice, yields to the second', async () => {
  const { timeline, add, start, assertAhead, first, second } = await afterOutage()
  const [earlier] = await start(add(2, first))
  earlier!.system.isDead = true
  const wrong = await start(add(2, first))
  assertAhead(await start(add(0, second)), 0)
  await timeline.pass(SETTLE_MS)
  assertAhead(wrong, 0)
})

test('a node that is alone stamps by its clock, and an outage counts once it is confirmed', async () => {
  const { timeline, add, start, assertAhead, first, second } = await afterOutage()
  await timeline.pass(5 * HOUR_MS)
  const [alone] = await start(add(0, first))
  assertAhead([alone!], 0)
  await timeline.pass(61_000)
  assert.deepEqual([marginHours(alone!), marginHours(alone!, 60_000)], [5, 0])
  const [other] = await start(add(0, second))
  await timeline.pass(SETTLE_MS)
  assert.deepEqual([marginHours(alone!), marginHours(other!)], [0, 0])
})

test('the uptime of a node that is alone counts after its restart', async () => {
  const { timeline, add, start, first } = await afterOutage()
  const [alone] = await start(add(2, first))
  await timeline.pass(HOUR_MS)
  alone!.system.isDead = true
  assert.equal(marginHours(add(2, first)), 2)
})

test('if a power cut has emptied the saved time, only the uptime counts', async () => {
  const { add, start, assertAhead, first, second } = await afterOutage()
  first.replace('/data/.tsq-clock', Buffer.alloc(0), false)
  const [alone] = await start(add(2, first))
  assert.ok(alone!.keeper.clock.ageMarginMs(HOUR_MS) > START_WALL_MS)
  assertAhead(await start(add(0, second)), 0)
})

test('a node that starts after a step learns its margin, which ends after one limit', async () => {
  const { timeline, add, start } = network()
  for (const { system } of await start(add(0), add(0))) system.shiftWall(2 * HOUR_MS)
  await timeline.pass(SETTLE_MS)
  const [late] = await start(add(2))
  assert.ok(marginHours(late!, 60_000) >= 2)
  await timeline.pass(60_000)
  assert.equal(marginHours(late!, 60_000), 0)
})

test('the time that 0.6.0 has saved is read', () => {
  const files = emptyDisk()
  files.makeFolder('/data')
  files.replace('/data/.tsq-clock', Buffer.from('{"cluster_ms":2000.5,"system_ms":1000}'), false)
  const { atStart } = new SavedTime(files, '/data', silentLogger())
  assert.deepEqual(atStart, { clusterMs: 2_000.5, systemMs: 1_000 })
})

// With the longest sleep of the schedules, this gives the 30 s of docs/reference/limits.md.
test('a step of all clocks shows within 15 s, wherever in a round it falls', async () => {
  const delaysMs: number[] = []
  for (let phaseMs = 0; phaseMs < 5_000; phaseMs += 250) {
    const { timeline, add, start } = network()
    const nodes = await start(add(0), add(0), add(0))
    await timeline.pass(SETTLE_MS + phaseMs)
    for (const { system } of nodes) system.shiftWall(HOUR_MS)
    let delayMs = 0
    for (; delayMs < 2 * SETTLE_MS; delayMs += 250) {
      if (!nodes.some(({ keeper }) => keeper.clock.isCorrecting)) break
      await timeline.pass(250)
    }
    delaysMs.push(delayMs)
  }
  assert.equal(Math.max(...delaysMs), 15_000)
})
