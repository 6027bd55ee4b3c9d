// surface.txt lists the commands, flags, exports, routes, parameters, JSON fields and metrics that the user docs of the
// latest release show. TSQ_UPDATE_SURFACE=1 records it anew.

import assert from 'node:assert/strict'
import { readFileSync, writeFileSync } from 'node:fs'
import path from 'node:path'
import { test } from 'node:test'

import { isShownIn, readUserDocs } from './documented.ts'
import { listCommands, listExports, listHttp, listParameters } from './surface.ts'

const SNAPSHOT = path.resolve(import.meta.dirname, '../../compatibility/surface.txt')

test('everything that the latest release documents still exists', async () => {
  const current = new Set([
    ...(await listCommands()),
    ...(await listExports()),
    ...(await listHttp()),
    ...listParameters(),
  ])
  if (process.env['TSQ_UPDATE_SURFACE'] === '1') {
    const shown = [...current].filter(isShownIn(readUserDocs()))
    writeFileSync(SNAPSHOT, `${shown.toSorted().join('\n')}\n`)
  }
  const released = readFileSync(SNAPSHOT, 'utf8').trim().split('\n')
  assert.deepEqual(
    released.filter((line) => !current.has(line)),
    [],
  )
})

test('a name counts only if the docs have all of it', () => {
  const docs =
    '`Queue.add()`, `tsq topic set --dry-run`, `GET /api/topics/{topic}`, `nsqd_up` and `depth`'
  const shown = [
    'command tsq topic set',
    'flag tsq topic set --dry-run',
    'export tsq Queue',
    'export tsq Queue.add',
    'route nsqadmin GET /api/topics/:topic',
    'metric nsqd nsqd_up gauge',
    'field nsqd /stats .topics[].depth',
    'parameter publish topic',
  ]
  const others = [
    'command tsq topic unset',
    'flag tsq topic set --dry',
    'export tsq Pool.add',
    'export tsq Queue.moveTo',
    'route nsqd GET /api/internal',
    'metric nsqd nsqd_upstream gauge',
    'field nsqd /stats .topics[].epoch',
    'parameter publish token',
  ]
  assert.deepEqual([...shown, ...others].filter(isShownIn(docs)), shown)
})
