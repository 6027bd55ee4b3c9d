import assert from 'node:assert/strict'
import type { LookupAddress } from 'node:dns'
import { test } from 'node:test'

import { Timeline } from '@tsq/testing/simulation'

import { HostLookups } from '../../src/net/host-lookup.ts'

const SLOW_MS = 4_000

/** Names that start with `stopped` fail slowly, as behind Docker's name server. */
class Names {
  readonly timeline = new Timeline()
  readonly lookups = new HostLookups((host, _, done) => this.#resolve(host, done), this.timeline)
  address = '10.0.0.1'
  delayMs = 1
  isStopped = true
  running = 0
  mostRunning = 0

  #resolve(host: string, done: (error: Error | null, found: LookupAddress[]) => void): void {
    const fails = this.isStopped && host.startsWith('stopped')
    const { address } = this
    this.mostRunning = Math.max(this.mostRunning, ++this.running)
    this.timeline.after(fails ? SLOW_MS : this.delayMs, () => {
      this.running -= 1
      done(fails ? new Error('EAI_AGAIN') : null, [{ address, family: 4 }])
    })
  }

  lookUp(host: string): Promise<unknown> {
    return new Promise((resolve) =>
      this.lookups.lookUp(host, {}, (error, address) => resolve(error?.message ?? address)),
    )
  }
}

test('names that fail take one resolver thread, however often they are asked for', async () => {
  const names = new Names()
  const stopped = ['stopped-1', 'stopped-2', 'stopped-3']
  await names.timeline.wait(Promise.all([...stopped, ...stopped].map((host) => names.lookUp(host))))
  assert.equal(names.mostRunning, stopped.length)
  names.mostRunning = 0
  for (let i = 0; i < 40; i++) {
    const outcomes = Promise.all(stopped.map((host) => names.lookUp(host)))
    assert.deepEqual(await names.timeline.wait(outcomes, 500), Array(3).fill('EAI_AGAIN'))
  }
  assert.equal(names.mostRunning, 1)
  names.isStopped = false
  await names.timeline.pass(3 * SLOW_MS)
  assert.equal(await names.timeline.wait(names.lookUp('stopped-1')), '10.0.0.1')
})

test('a slow lookup is answered with the last address, and a quick one with the new', async () => {
  const names = new Names()
  const lookUp = () => names.timeline.wait(names.lookUp('nats'), 500)
  assert.equal(await lookUp(), '10.0.0.1')
  names.address = '10.0.0.2'
  assert.equal(await lookUp(), '10.0.0.2')
  names.address = '10.0.0.3'
  names.delayMs = SLOW_MS
  assert.equal(await lookUp(), '10.0.0.2')
  await names.timeline.pass(SLOW_MS)
  assert.equal(await lookUp(), '10.0.0.3')
})
