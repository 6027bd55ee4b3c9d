// What a page costs is counted in lookups of a message's state and in bytes read, not in time.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import { parseWhere } from '../../src/peek/filter.ts'
import type { PageQuery } from '../../src/peek/page.ts'
import { peekChannel } from '../../src/peek/peek.ts'
import { doAll } from '../../src/base/steps.ts'
import { MemoryBroker } from '../support/memory-broker.ts'
import { pagesOf } from '../support/pages.ts'

const DAY_MS = 86_400_000

/** Runs `work`, and counts the calls of a method, or adds up their results. */
function measure(target: object, method: string, addsResults: boolean, work: () => void): number {
  const original = Reflect.get(target, method) as (...args: unknown[]) => number
  let total = 0
  Reflect.set(target, method, (...args: unknown[]) => {
    const result = original.apply(target, args)
    total += addsResults ? result : 1
    return result
  })
  work()
  Reflect.deleteProperty(target, method)
  return total
}

test('a page of a million delayed messages costs about what it does with 100,000', (t) => {
  const broker = new MemoryBroker({ tailBytesPerTopic: 0 })
  const { window } = broker.c.own.view()
  let count = 0
  const costs = [100_000, 1_000_000].map((size) => {
    for (; count < size; count++) {
      broker.publish(
        't',
        `{"n":${count}}`,
        DAY_MS + ((Math.floor(count / 100) * 7_919) % 10_007) * 1_000,
      )
      if (count % 1_000 === 999) broker.run()
    }
    const page = (query: Partial<PageQuery>, expected: number) => (): void =>
      assert.equal(pagesOf(broker, { state: 'deferred', ...query })[0]!.messages.length, expected)
    const peek = (): void => {
      const limits = { limit: 100, maxBytes: 100 }
      const { messages } = doAll(
        peekChannel(broker.c.own.view(), 'deferred', limits, () => undefined),
      )
      assert.ok(messages.every(({ body_base64: body }) => JSON.parse(atob(body)).n < 100))
      assert.equal(messages.length, 100)
    }
    const middle = [broker.t.intake.idOf(size / 2)]
    return [
      page({}, 100),
      page({ after: middle }, 100),
      page({ state: 'in_flight' }, 0),
      peek,
    ].flatMap((work) => [
      measure(window, 'stateOf', false, work),
      measure(broker.files, 'read', true, work),
    ])
  })
  t.diagnostic(JSON.stringify(costs))
  for (const [i, small] of costs[0]!.entries()) assert.ok(costs[1]![i]! <= 2 * small, `cost ${i}`)

  // A filter has to read the messages, so it stops at the limit of a request and says so.
  const where = parseWhere('json:/n=999999')
  const after: string[] = []
  for (let more = true; more;) {
    const [page] = pagesOf(broker, { where, after })
    more = page!.more
    assert.equal(page!.messages.length, more ? 0 : 1)
    after.push(page!.last!)
  }
  assert.ok(after.length >= 4 && after.length <= 10, `${after.length} requests`)
})
