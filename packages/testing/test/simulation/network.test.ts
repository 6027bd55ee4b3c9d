import assert from 'node:assert/strict'
import { test } from 'node:test'

import { Random, SEED } from '../../src/index.ts'
import { HeldMessages, Network, Pipe, Timeline } from '../../src/simulation/index.ts'

const NUMBERS = Array.from({ length: 1_000 }, (_, number) => number)

function badNetwork() {
  const random = new Random(SEED)
  const conditions = { loss: () => 0.2, duplication: () => 0.1, delayMs: () => random.below(100) }
  return new Network(random, conditions)
}

test('packets are lost, duplicated and reordered', () => {
  const [timeline, network] = [new Timeline(), badNetwork()]
  const seen: number[] = []
  for (const number of NUMBERS) network.send(timeline, () => seen.push(number))
  timeline.advance(100)
  const distinct = new Set(seen).size
  assert.ok(distinct > 700 && distinct < 900, `${distinct} arrived`)
  assert.ok(seen.length - distinct > 30 && seen.length - distinct < 140)
  assert.ok(seen.some((number, at) => number < seen[at - 1]!))
})

test('a connection on the same network delivers everything once and in order', () => {
  const timeline = new Timeline()
  const pipe = badNetwork().pipe(timeline)
  const seen: number[] = []
  for (const number of NUMBERS) pipe.send(() => seen.push(number))
  timeline.advance(100)
  assert.deepEqual(seen, NUMBERS)
})

test('a blocked connection delivers afterwards, and a cleared one loses what was in transit', () => {
  const timeline = new Timeline(0)
  const pipe = new Pipe(
    timeline,
    () => 5,
    () => 40 - timeline.now,
  )
  const seen: string[] = []
  const send = (text: string) => pipe.send(() => seen.push(`${text} at ${timeline.now}`))
  send('blocked')
  timeline.advance(50)
  send('lost')
  pipe.clear()
  timeline.advance(50)
  send('later')
  timeline.advance(50)
  assert.deepEqual(seen, ['blocked at 40', 'later at 105'])
})

test('held messages arrive in the order that the simulation chooses', () => {
  const held = new HeldMessages()
  const seen: number[] = []
  for (const number of [0, 1, 2]) held.send(() => seen.push(number))
  held.deliver(2)
  held.deliver()
  assert.deepEqual([seen, held.count], [[2, 0], 1])
})
