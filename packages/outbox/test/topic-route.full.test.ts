// A model of the relay on two nodes without replication, of which one stops.

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setImmediate as turn } from 'node:timers/promises'

import { Random } from '@tsq/testing'

import { publishBatch } from '../src/relay/batch.ts'
import { Limits } from '../src/relay/limits.ts'
import { supersedes } from '../src/relay/superseding.ts'
import { JOB_WAIT_MS, MAX_HELD_ROWS, type Publisher, TopicRoute } from '../src/relay/topic-route.ts'
import type { Row } from '../src/sql/table.ts'

const DAY_MS = 24 * 3_600_000

class World {
  /** For each node, the body of each pending job. The pool always chooses `stable`. */
  readonly jobs = { stable: new Map<string, string>(), flaky: new Map<string, string>() }
  readonly warnings: string[] = []
  rows: Row[] = []
  flaky: 'running' | 'stopped' | 'forgotten' = 'stopped'
  hasDiscovery = true
  isReplicated = false
  #nowMs = 0
  #seq = 0
  readonly #route = new TopicRoute('t', {
    nodes: {
      survey: async () => {
        await Promise.resolve()
        if (!this.hasDiscovery) throw new Error('failed to query any nsqlookupd')
        const running = this.flaky === 'running' ? ['stable', 'flaky'] : ['stable']
        return {
          running: new Map(running.map((node) => [node, node])),
          stopped: new Map(this.flaky === 'stopped' ? [['flaky', 0]] : []),
          isReplicated: this.isReplicated,
        }
      },
      lookUp: async (node, _topic, id) => (this.#jobsOn(node).has(id) ? 'waiting' : undefined),
    },
    isUsable: () => true,
    producerFor: (node) => this.#producerFor(node),
    inTurn: (work) => work(),
    now: () => this.#nowMs,
    warn: (text) => this.warnings.push(text),
  })

  /** Returns the row's body. */
  write(action: string, id: string, key: string | null = null): string {
    const seq = String(++this.#seq)
    const headers = { [`##${action}`]: `"${seq}"` }
    this.rows.push({
      seq,
      id,
      key,
      headers,
      topic: 't',
      body: seq,
      size: 1,
      bytes: null,
      delayMs: null,
    })
    return seq
  }

  /** Runs batches, with this much time after each. */
  async relay(count: number, pauseMs = 1_000): Promise<void> {
    const { signal } = new AbortController()
    const router = this.#route
    const options = {
      maxMessageBytes: 99,
      limits: new Limits(),
      stopping: signal,
      abandoning: signal,
      router,
    }
    for (let i = 0; i < count; i++) {
      router.release()
      const held = new Set(router.heldRows)
      const batch = this.rows.filter(({ seq }) => !held.has(seq))
      const { published, refused } = await publishBatch(this.#producerFor('stable'), batch, options)
      for (const { message } of refused.values()) this.warnings.push(message)
      for (const row of published) {
        const isEarlier = ({ id, seq }: Row): boolean =>
          id === row.id && Number(seq) < Number(row.seq)
        this.rows = this.rows.filter(
          (one) => one.seq !== row.seq && !(supersedes(row) && isEarlier(one)),
        )
      }
      await turn()
      this.#nowMs += pauseMs
    }
  }

  #jobsOn(node: string): Map<string, string> {
    if (node === 'stable') return this.jobs.stable
    if (this.flaky !== 'running') throw new Error('connection refused')
    return this.jobs.flaky
  }

  #producerFor(node: string): Publisher {
    return {
      publish: async (_topic, body, { id = '', headers = {} } = {}) => {
        const jobs = this.#jobsOn(node)
        if ('##cancel' in headers) jobs.delete(id)
        else if ('##replace' in headers || !jobs.has(id)) jobs.set(id, body as string)
      },
    }
  }
}

test('while a node keeps restarting, the rows have the effect that they have on a map', async () => {
  const ids = ['a', 'b', 'c', 'd']
  for (let seed = 1; seed <= 100; seed++) {
    const [random, world] = [new Random(seed), new World()]
    const expected = new Map(ids.map((id) => [id, 'old']))
    for (const id of ids) random.pick(Object.values(world.jobs)).set(id, 'old')
    for (let step = 0; step < 20; step++) {
      const id = random.pick(ids)
      const action = random.pick(['cancel', 'replace', expected.has(id) ? 'replace' : 'once'])
      expected.set(id, world.write(action, id, random.pick([null, 'k'])))
      if (action === 'cancel') expected.delete(id)
      if (random.chance(0.2)) world.flaky = world.flaky === 'running' ? 'stopped' : 'running'
      if (random.chance(0.6)) await world.relay(1, 500)
    }
    world.flaky = 'running'
    await world.relay(12)
    const jobs = [...world.jobs.stable, ...world.jobs.flaky]
    assert.deepEqual(
      [new Map(jobs), jobs.length, world.rows],
      [expected, expected.size, []],
      `seed ${seed}`,
    )
  }
})

test('a node that stays away delays a replacement for 30 s, and loses no cancellation', async () => {
  const world = new World()
  for (const id of ['gone', 'reused']) {
    world.jobs.flaky.set(id, 'old')
    world.write('cancel', id)
  }
  world.write('once', 'reused')
  world.write('replace', 'first', 'k')
  world.write('once', 'second', 'k')
  world.write('once', 'other')
  await world.relay(JOB_WAIT_MS / 1_000)
  assert.deepEqual([...world.jobs.stable.keys()], ['other'])
  await world.relay(1)
  assert.deepEqual([...world.jobs.stable.keys()], ['other', 'first', 'second'])
  assert.equal(world.warnings.filter((text) => text.includes('it will still run')).length, 1)
  await world.relay(10, DAY_MS)
  assert.equal(world.rows.length, 3)
  world.flaky = 'running'
  await world.relay(3)
  assert.deepEqual(
    [world.rows, world.jobs.flaky.size, world.jobs.stable.has('reused')],
    [[], 0, true],
  )
})

test('a replacement takes the place of a held cancellation, and goes on', async () => {
  const world = new World()
  world.write('cancel', 'a')
  await world.relay(2, DAY_MS)
  const body = world.write('replace', 'a')
  await world.relay(3)
  assert.deepEqual([world.rows, world.jobs.stable.get('a')], [[], body])
})

test('a cancellation is kept while no nsqlookupd lists the nodes', async () => {
  const world = new World()
  world.hasDiscovery = false
  world.flaky = 'running'
  world.jobs.flaky.set('a', 'old')
  world.write('cancel', 'a')
  await world.relay(3, DAY_MS)
  world.hasDiscovery = true
  await world.relay(2)
  assert.deepEqual([world.rows, world.jobs.flaky.size], [[], 0])
})

for (const end of ['running', 'forgotten'] as const) {
  test(`a held cancellation ends once its node is ${end}, and spares a later job on another`, async () => {
    const world = new World()
    world.write('cancel', 'a')
    await world.relay(2)
    world.jobs.stable.set('a', 'later')
    world.flaky = end
    await world.relay(2)
    assert.deepEqual([world.rows, world.jobs.stable.size], [[], 1])
  })
}

test('a cancellation beyond the limit of held rows stays in the outbox too', async () => {
  const world = new World()
  for (let i = 0; i <= MAX_HELD_ROWS; i++) world.write('cancel', `${i}`)
  await world.relay(1)
  assert.equal(world.rows.length, MAX_HELD_ROWS + 1)
  assert.match(world.warnings.at(-1)!, /rows wait for flaky.*tsq forget flaky/)
})

test('a cancellation follows a job that a running node adopts', async () => {
  const world = new World()
  world.isReplicated = true
  world.write('cancel', 'a')
  await world.relay(5)
  assert.equal(world.rows.length, 1)
  world.jobs.stable.set('a', 'adopted')
  world.flaky = 'forgotten'
  await world.relay(60)
  assert.deepEqual([world.rows.length, world.jobs.stable.size], [0, 0])
})
