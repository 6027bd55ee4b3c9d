import assert from 'node:assert/strict'
import { test } from 'node:test'

import { sentenceOf } from '../../src/findings/finding.ts'
import { gossipFindings, suspicionsOf } from '../../src/findings/gossip.ts'
import { report } from './support.ts'

function node(address: string, ...absent: readonly [node: string, state: string][]) {
  const others = absent.map(([name, state]) => ({ node: name, state, incarnation: 7 }))
  return report(address, { gossip: { incarnation: 9, member_count: 3, absent: others } })
}

test('nodes that see each other cause no warning', () => {
  const nodes = [node('a:1'), node('b:1'), report('c:1')]
  assert.deepEqual(gossipFindings(nodes), [])
  assert.deepEqual(suspicionsOf(nodes, 'a:1'), [])
})

test('a dead node is reported with its witnesses, and a suspected one is not', () => {
  const nodes = [node('a:1', ['c:1', 'dead']), node('b:1', ['c:1', 'dead'], ['a:1', 'suspect'])]
  const texts = gossipFindings(nodes).map(sentenceOf)
  assert.deepEqual(texts, [
    'node c:1 is down, according to gossip from a:1, b:1. Restart or replace it.',
  ])
  const suspicions = [{ node: 'b:1', state: 'suspect', incarnation: 7 }]
  assert.deepEqual(suspicionsOf(nodes, 'a:1'), suspicions)
})

test('a node that responds but is dead to others is reported as a network problem', () => {
  const nodes = [node('a:1', ['c:1', 'dead']), node('c:1', ['a:1', 'dead'])]
  const texts = gossipFindings(nodes).map(sentenceOf)
  assert.equal(texts.length, 2)
  assert.match(
    texts[1]!,
    /^nsqd c:1 responds over HTTP, but is reported down by a:1\. Check that UDP and TCP are open/,
  )
})
