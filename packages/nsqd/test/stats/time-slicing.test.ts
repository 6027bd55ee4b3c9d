import assert from 'node:assert/strict'
import { test } from 'node:test'

import { get } from '../support/http.ts'
import { runNsqd } from '../support/nsqd.ts'

const TOPICS = 40

void test('statistics of many topics are built in time slices, however many clients request them', async (t) => {
  const nsqd = await runNsqd(t, {})
  const perTurn: number[] = []
  let inThisTurn = 0
  for (let i = 0; i < TOPICS; i++) {
    const topic = nsqd.broker.topic(
      `topic-${i}#ephemeral` as Parameters<typeof nsqd.broker.topic>[0],
    )
    const stats = topic.stats.bind(topic)
    // As slow as a thousand topics.
    const slowly = <T>(result: T): T => {
      const endMs = performance.now() + 1
      while (performance.now() < endMs);
      if (inThisTurn === 0) {
        setImmediate(() => {
          perTurn.push(inThisTurn)
          inThisTurn = 0
        })
      }
      inThisTurn += 1
      return result
    }
    topic.stats = () => slowly(stats())
    topic.own.log.findRemovedFiles = () => slowly([`removed-${i}`])
  }
  const paths = ['/stats', '/stats?format=json', '/metrics', '/metrics']
  const [text, json, ...metrics] = await Promise.all(paths.map((path) => get(nsqd, path)))
  assert.equal(text!.match(/\[topic-/g)?.length, TOPICS)
  assert.equal((JSON.parse(json!) as { topics: unknown[] }).topics.length, TOPICS)
  assert.match(json!, /"removed-0"/)
  assert.equal(metrics[0], metrics[1])
  assert.ok(Math.max(...perTurn) <= 6, `${Math.max(...perTurn)} topics in one turn`)
})
