import assert from 'node:assert/strict'
import { test } from 'node:test'

import { SILENT_LOGGER } from '@tsq/broker'
import { Random, SEED } from '@tsq/testing'
import { ProcessClock, Timeline } from '@tsq/testing/simulation'

import { Beacons, FirstArrivals } from '../../../src/replication/nats/servers/beacons.ts'
import { Machines } from '../../support/machines/machines.ts'
import { MACHINES, type PathFault } from '../../support/machines/paths.ts'
import { SimulatedNats } from '../../support/simulated-nats.ts'

/** A process on each machine, which is connected to every server. */
class Processes extends Machines {
  moves = 0

  static async start(seed = SEED): Promise<Processes> {
    const timeline = new Timeline()
    const all = new Processes(new SimulatedNats(timeline, new Random(seed)))
    const logger = { ...SILENT_LOGGER, info: () => void (all.moves += 1), warn: () => undefined }
    for (const machine of MACHINES) {
      const clock = new ProcessClock(timeline)
      all.place(clock, machine + 1)
      await timeline.wait(all.connect(clock, logger, new AbortController().signal))
    }
    await all.pass(6_000)
    all.moves = 0
    return all
  }

  get choices() {
    return Array.from(this.links.values(), ({ choice }) => choice)
  }

  get used(): string[] {
    return this.choices.map(({ url }) => url)
  }

  /** The unsteady server, as each process sees it. */
  get unsteady(): (string | undefined)[] {
    return Array.from(this.links.values(), ({ trust }) =>
      trust.findUnsteady(this.nats.timeline.now),
    )
  }

  pass(ms: number): Promise<void> {
    return this.nats.timeline.pass(ms)
  }

  harmRoute(from: number, to: number, state: PathFault['state']): void {
    const sinceMs = this.nats.timeline.now
    this.paths.faults.push({ from, to, traffic: 'routes', state, sinceMs, untilMs: 1e9 })
  }
}

for (const state of ['cut', 'slow', 'drops large packets'] as const) {
  test(`all meet on the third server, and stay, with a route in this state: ${state}`, async () => {
    for (let seed = SEED; seed < SEED + 2; seed++) {
      const all = await Processes.start(seed)
      all.harmRoute(0, 2, state)
      if (state === 'slow') all.harmRoute(2, 0, state)
      await all.pass(state === 'cut' ? 8_000 : 14_000)
      assert.deepEqual(all.used, ['nats1', 'nats1', 'nats1'])
      all.moves = 0
      for (const choice of all.choices) choice.leave()
      await all.pass(3_000)
      assert.equal(all.moves, 0)
    }
  })
}

test('all leave a server that runs for a tenth of each second', async () => {
  for (let seed = SEED; seed < SEED + 3; seed++) {
    const all = await Processes.start(seed)
    const starved = all.servers.find(({ name }) => name === all.used[0])!
    for (let second = 0; second < 12; second++) {
      starved.clock.pauseFor(900)
      await all.pass(1_000)
    }
    assert.ok(!all.used.includes(starved.name), `seed ${seed}`)
  }
})

test('a slow connection of its own makes no node leave a server', async () => {
  const all = await Processes.start()
  const fault = { traffic: 'clients', state: 'slow', sinceMs: 0, untilMs: 1e9 } as const
  const from = Number(all.used[0]!.at(-1))
  all.paths.faults.push({ ...fault, from, to: 0 })
  await all.pass(8_000)
  assert.equal(all.moves, 0)
})

test('only the users of a server move when it ends, and nobody when it returns', async () => {
  for (let seed = SEED; seed < SEED + 3; seed++) {
    const all = await Processes.start(seed)
    const users = all.used.filter((url) => url === 'nats0').length
    all.servers[0]!.kill()
    await all.pass(50)
    assert.ok(all.choices.every(({ url, connection }) => url !== 'nats0' && connection))
    await all.pass(8_000)
    all.servers[0]!.isKilled = false
    await all.pass(8_000)
    assert.equal(all.moves, users)
  }
})

test('a server on which writes stall is left for each of the others in turn', async () => {
  const choice = (await Processes.start()).choices[0]!
  const seen = new Set([choice.url])
  for (let i = 0; i < 2; i++) {
    choice.leave()
    seen.add(choice.url)
  }
  assert.equal(seen.size, 3)
})

test('all leave a server at its second dropout, and return only if no other is left', async () => {
  const all = await Processes.start()
  const flapping = all.servers.find(({ name }) => name === all.used[0])!
  for (const isUsed of [true, false]) {
    flapping.clock.pauseFor(2_100)
    await all.pass(10_000)
    assert.equal(all.used.includes(flapping.name), isUsed)
  }
  for (let i = 0; i < 3; i++) {
    all.choices[0]!.leave()
    assert.notEqual(all.used[0], flapping.name)
  }
  for (const server of all.servers) if (server !== flapping) server.kill()
  await all.pass(100)
  assert.deepEqual(new Set(all.used), new Set([flapping.name]))
})

test('a node stays on its server while writes stall because their leader has failed', async () => {
  const all = await Processes.start()
  const used = all.used[0]
  const leader = all.servers.find(({ name }) => name !== used)!
  leader.kill()
  await all.pass(5_000)
  all.choices[0]!.leave(leader.name)
  assert.equal(all.used[0], used)
})

test('neither an announced restart nor the loss of several servers costs trust', async () => {
  const all = await Processes.start()
  const { choice, trust } = [...all.links.values()][0]!
  const { server } = choice.connection!
  choice.retire(choice.connection!)
  server.kill()
  await all.pass(5_000)
  server.isKilled = false
  await all.pass(5_000)
  for (const one of all.servers.slice(1)) one.kill()
  await all.pass(5_000)
  assert.deepEqual(trust.probations(0), [])
})

test('a server is unsteady from its second return, and not for long once it stays away', async () => {
  const all = await Processes.start()
  for (const expected of [undefined, 'nats2']) {
    all.servers[2]!.clock.pauseFor(2_500)
    await all.pass(8_000)
    assert.deepEqual(new Set(all.unsteady), new Set([expected]))
  }
  all.servers[2]!.kill()
  await all.pass(50_000)
  assert.deepEqual(new Set(all.unsteady), new Set([undefined]))
})

test('one route that keeps stalling makes neither end unsteady', async () => {
  const all = await Processes.start()
  for (const { trust } of all.links.values()) trust.failed('nats0', all.nats.timeline.now)
  for (let i = 0; i < 3; i++) {
    const sinceMs = all.nats.timeline.now
    const untilMs = sinceMs + 2_000
    all.paths.faults.push({ from: 0, to: 2, traffic: 'routes', state: 'cut', sinceMs, untilMs })
    await all.pass(6_000)
  }
  assert.deepEqual(new Set(all.unsteady), new Set([undefined]))
})

test('a server whose routes stall in turns is unsteady', async () => {
  const all = await Processes.start()
  for (const to of [0, 1, 0, 1, 0]) {
    const sinceMs = all.nats.timeline.now
    const untilMs = sinceMs + 2_500
    all.paths.faults.push({ from: 2, to, traffic: 'routes', state: 'cut', sinceMs, untilMs })
    await all.pass(6_000)
  }
  assert.deepEqual(new Set(all.unsteady), new Set(['nats2']))
})

test('a server whose beacons come late must stay better for longer to attract a node', async () => {
  const all = await Processes.start()
  const used = Number(all.used[0]!.at(-1))
  const [other, third] = MACHINES.filter((machine) => machine !== used)
  const fault = { traffic: 'clients', state: 'slow', sinceMs: 0, untilMs: 1e9 } as const
  all.paths.faults.push({ ...fault, from: third!, to: 0 })
  all.harmRoute(used, other!, 'cut')
  await all.pass(9_000)
  assert.equal(all.used[0], `nats${used}`)
  await all.pass(9_000)
  assert.equal(all.used[0], `nats${third}`)
})

let beaconCount = 0
const from = (server: string) =>
  Buffer.from(JSON.stringify({ from: server, number: ++beaconCount, server, hears: ['a'] }))

test('beacons that wait behind a large record lose no server', () => {
  const beacons = new Beacons('own', 'a', new FirstArrivals())
  assert.equal(beacons.reach, 0)
  beacons.receive(Buffer.from(beacons.tick()!), 0)
  beacons.receive(from('b'), 0)
  for (let i = 0; i < 20; i++) beacons.receive(from('a'), 10_000)
  assert.equal(beacons.reach, 2)
  for (let i = 1; i <= 5; i++) beacons.receive(from('a'), 10_000 + i * 500)
  assert.equal(beacons.reach, 1)
})
