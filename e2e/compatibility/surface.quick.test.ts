// surface.txt lists the commands, flags, exports, routes, parameters, JSON fields and metrics of every release. It may only grow.

import assert from 'node:assert/strict'
import { readFileSync, writeFileSync } from 'node:fs'
import path from 'node:path'
import { test } from 'node:test'

import { listCommands, listExports, listHttp, listParameters } from './surface.ts'

const SNAPSHOT = path.resolve(import.meta.dirname, '../../compatibility/surface.txt')

test('everything that a release offered to programs still exists', async () => {
  const released = readFileSync(SNAPSHOT, 'utf8').trim().split('\n')
  const current = new Set([
    ...(await listCommands()),
    ...(await listExports()),
    ...(await listHttp()),
    ...listParameters(),
  ])
  assert.deepEqual(
    released.filter((line) => !current.has(line)),
    [],
  )
  if (process.env['TSQ_UPDATE_SURFACE'] === '1')
    writeFileSync(SNAPSHOT, `${[...current].toSorted().join('\n')}\n`)
})
