import assert from 'node:assert/strict'
import { test } from 'node:test'

import { withDefaults } from '@tsq/daemon'

import type { Exchange } from '../../../src/http/exchange.ts'
import { Planner } from '../../../src/replay/http/planner.ts'
import { HttpGuard, parseHttpTarget } from '../../../src/replay/http/targets.ts'
import { replayOptions, type ReplayValues } from '../../../src/replay/options.ts'
import { START } from '../support/recorded.ts'
import { exchange } from './support.ts'

function plansOf(exchanges: readonly Exchange[], given: Partial<ReplayValues> = {}) {
  const values = withDefaults(replayOptions, given)
  const planner = new Planner(values, values.targets.map(parseHttpTarget))
  return exchanges.flatMap((one) => planner.plan(one) ?? [])
}

const at = (seconds: number) => exchange('GET /', seconds * 1_000)
const duesOf = (...given: Parameters<typeof plansOf>) =>
  plansOf(...given).map(({ dueMs }) => dueMs / 1_000)

test('the spacing continues after the clock was set back, but not after slow exchanges', () => {
  assert.deepEqual(duesOf([0, 2, -3_600, -3_596].map(at), { speed: 2 }), [0, 1, 1, 3])
  const response = { t: `${START + 100_000_000}000` }
  const slow = [10, 40].map((seconds) => exchange('GET /', seconds * 1_000, { response }))
  assert.deepEqual(duesOf([at(0), at(90), ...slow, at(91)]), [0, 90, 10, 40, 91])
})

const withCookie = (cookie: string) =>
  exchange(`GET /${cookie.at(-1)}`, 0, { request: { headers: [['Cookie', cookie]] } })

test('a sample key keeps whole sessions, and a masked one keeps nothing', () => {
  const sessions = Array.from({ length: 100 }, (_, n) => withCookie(`a=${n}; sid=${n % 10}`))
  const sample = { sample: 0.5, sampleKey: 'cookie.sid' }
  const paths = plansOf(sessions, sample).map(({ request }) => request.path)
  assert.ok(paths.length > 0 && paths.length < 100)
  assert.equal(paths.length, new Set(paths).size * 10)
  assert.deepEqual(plansOf([withCookie('***')], { sample: 0.999, sampleKey: 'header.Cookie' }), [])
})

test('--to maps recorded servers to targets', () => {
  const exchanges = ['a:80', 'b:80', 'c:80'].map((server) => exchange('GET /', 0, { server }))
  const plans = plansOf(exchanges, { targets: ['a:80=https://one/v2/', 'b:80=two:81'] })
  assert.deepEqual(
    plans.map(({ targets }) => targets),
    [['https://one/v2'], ['http://two:81']],
  )
})

test('the guard knows the recorded server by address, alias of this machine, or requested name', async () => {
  const names: Record<string, string[]> = { web1: ['192.0.2.1'], localhost: ['127.0.0.1'] }
  const resolve = (host: string) => Promise.resolve(names[host] ?? [])
  for (const [server, host, target, isRefused] of [
    ['192.0.2.1:8080', 'shop', 'http://web1:8080', true],
    ['192.0.2.1:8080', 'shop', 'http://web1:8081', false],
    ['192.0.2.1:8080', 'Shop', 'https://shop', true],
    ['192.0.2.1:8080', 'shop', 'http://shop:8081', false],
    ['192.0.2.9:8080', 'shop', 'http://localhost:8080', true],
    ['[::1]:8080', 'shop', 'http://127.0.0.1:8080', true],
    ['192.0.2.1:8080', 'shop', 'http://localhost:8080', false],
  ] as const) {
    const network = { resolve, ownAddresses: ['192.0.2.9'] }
    const guard = await HttpGuard.of([parseHttpTarget(target)], network)
    const recorded = exchange('GET /', 0, { server, request: { headers: [['Host', host]] } })
    assert.equal(guard.sourceOf(recorded) !== '', isRefused, `${server} ${host} ${target}`)
  }
})
