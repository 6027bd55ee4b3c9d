import assert from 'node:assert/strict'
import { test } from 'node:test'

import { ConnectionError, OutcomeUnknownError } from '@tsq/client'
import { homeOf } from '@tsq/protocol'
import { until } from '@tsq/testing'

import { ByKey } from '../../src/delivery/by-key.ts'
import { NotDelivered } from '../../src/delivery/delivery.ts'
import { Destinations } from '../../src/delivery/destinations.ts'

class FakeNsqd {
  readonly name: string
  readonly address: string
  readonly taken: number[] = []
  /** The next publishes fail with these. */
  readonly failures: Error[] = []
  isDown = false

  constructor(address: string) {
    this.name = this.address = address
  }

  async connect(): Promise<void> {
    if (this.isDown) throw new ConnectionError('ERR_NOT_CONNECTED', 'down')
  }

  async send(message: number): Promise<void> {
    await this.connect()
    const failure = this.failures.shift()
    if (failure !== undefined) throw failure
    this.taken.push(message)
  }
}

function start() {
  const nodes = ['a:1', 'b:1'].map((address) => new FakeNsqd(address))
  const destinations = new Destinations(nodes, 2, { onSent: () => {}, onFailed: () => {} })
  const delivery = new ByKey({ destinations, nodes, retries: 0 })
  const owner = homeOf('key', nodes)!
  const { signal } = new AbortController()
  const send = (...messages: number[]): Promise<unknown> =>
    Promise.all(messages.map((message) => delivery.deliver(message, 'key', signal)))
  return { owner, other: nodes.find((one) => one !== owner)!, send }
}

test('an error response or a lost connection does not move a key', async () => {
  const { owner, other, send } = start()
  owner.failures.push(new Error('E_PUB_FAILED'))
  await assert.rejects(send(1), NotDelivered)
  owner.failures.push(...[1, 2, 3].map(() => new OutcomeUnknownError({})))
  await send(1, 2, 3)
  assert.deepEqual([owner.taken, other.taken], [[1, 2, 3], []])
})

test('a key moves in order while its node is unreachable, and then returns', async () => {
  const { owner, other, send } = start()
  owner.isDown = true
  await send(1, 2, 3)
  await send(4)
  assert.deepEqual(other.taken, [1, 2, 3, 4])
  other.isDown = true
  await assert.rejects(send(5), NotDelivered)
  owner.isDown = other.isDown = false
  await until('it is back', () =>
    send(5).then(
      () => owner.taken.length > 0,
      () => false,
    ),
  )
})
