import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import path from 'node:path'
import { test } from 'node:test'
import { REPOSITORY } from '@tsq/testing'

const PACKAGES = path.join(REPOSITORY, 'packages')

/** The names that an index exports, including types. */
function exportsOf(index: string): string[] {
  const text = readFileSync(path.join(PACKAGES, index), 'utf8')
  return [...text.matchAll(/export (?:type )?{([^}]*)}/g)]
    .flatMap(([, names]) => names!.split(','))
    .map((name) => name.trim())
    .filter((name) => name !== '')
    .toSorted()
}

test('tsq re-exports the whole client', async () => {
  const exported = new Set(exportsOf('tsq/src/index.ts'))
  assert.deepEqual(
    exportsOf('client/src/index.ts').filter((name) => !exported.has(name)),
    [],
  )
  assert.equal((await import('../src/index.ts')).Producer, (await import('@tsq/client')).Producer)
})
