// `npm ci` must work on every platform and with every registry, wherever the lock file was written.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import { read } from './manual/markdown.ts'

interface Entry {
  readonly resolved?: string
  readonly optionalDependencies?: Record<string, string>
}

for (const file of ['package-lock.json', 'site/package-lock.json']) {
  const { packages } = JSON.parse(read(file)) as { packages: Record<string, Entry> }

  test(`${file} has the builds of all platforms`, () => {
    const missing = Object.entries(packages).flatMap(([folder, { optionalDependencies = {} }]) =>
      Object.keys(optionalDependencies).filter(
        (name) =>
          !(`node_modules/${name}` in packages || `${folder}/node_modules/${name}` in packages),
      ),
    )
    assert.deepEqual(missing, [])
  })

  test(`${file} names no registry`, () => {
    assert.deepEqual(
      Object.values(packages).filter(({ resolved }) => resolved?.includes('://')),
      [],
    )
  })
}
