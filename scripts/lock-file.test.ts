// `npm ci` must work on every platform and with every registry, wherever the lock file was written.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import { read } from './manual/markdown.ts'

interface Entry {
  readonly resolved?: string
  readonly optionalDependencies?: Record<string, string>
}

const { packages } = JSON.parse(read('package-lock.json')) as { packages: Record<string, Entry> }

test('the lock file has the builds of all platforms', () => {
  const missing = Object.entries(packages).flatMap(([folder, { optionalDependencies = {} }]) =>
    Object.keys(optionalDependencies).filter(
      (name) =>
        !(`node_modules/${name}` in packages || `${folder}/node_modules/${name}` in packages),
    ),
  )
  assert.deepEqual(missing, [])
})

test('the lock file names no registry', () => {
  assert.deepEqual(
    Object.values(packages).filter(({ resolved }) => resolved?.includes('://')),
    [],
  )
})
