import assert from 'node:assert/strict'
import { test } from 'node:test'

import { topicFilter } from '@tsq/cluster/testing'
import { resolveOptions } from '@tsq/daemon'

import { nsqdOptions } from '../../src/index.ts'

test('--replicated-topics matches whole names, and dead letters are always replicated', () => {
  const isReplicated = topicFilter('orders, billing-*')
  const names = ['orders', 'orders2', 'my.orders', 'billing-eu', 'mails', 'mails.c.dead', 'deadly']
  assert.deepEqual(names.filter(isReplicated), ['orders', 'billing-eu', 'mails.c.dead'])
  assert.ok(!topicFilter('*')('mails#ephemeral'))
})

test('a repeated --replicate-to or --replicated-topics adds to the list', () => {
  const argv = ['a', 'b'].flatMap((name) => [
    `--replicate-to=nats://${name}:4222`,
    `--replicated-topics=${name}`,
  ])
  const given = resolveOptions(nsqdOptions, { program: 'nsqd', argv })
  assert.ok(given.kind === 'options')
  assert.equal(given.values.replicateTo, 'nats://a:4222,nats://b:4222')
  assert.equal(given.values.replicatedTopics, 'a,b')
})
