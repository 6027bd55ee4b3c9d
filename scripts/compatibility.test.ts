// docs/dev/testing.md must only name tests that exist.

import assert from 'node:assert/strict'
import { existsSync, readFileSync } from 'node:fs'
import path from 'node:path'
import { test } from 'node:test'
import { REPOSITORY } from '@tsq/testing'

test('every test that the compatibility page names exists', () => {
  const page = readFileSync(path.join(REPOSITORY, 'docs/dev/testing.md'), 'utf8')
  const named = [...page.matchAll(/`([\w./-]+\.(?:test\.ts|txt))`/g)].map((match) => match[1]!)
  assert.ok(named.length > 50, `${named.length} tests`)
  const missing = named.filter((name) => {
    return !existsSync(path.join(REPOSITORY, pathOf(name)))
  })
  assert.deepEqual(missing, [])
})

function pathOf(name: string): string {
  if (/^(?:packages|interop|e2e|scripts)\//.test(name)) return name
  if (name.startsWith('broker/')) return name.replace('broker/', 'packages/broker/test/')
  return `packages/nsqd/test/${name}`
}
