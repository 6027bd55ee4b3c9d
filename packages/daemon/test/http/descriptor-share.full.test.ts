import assert from 'node:assert/strict'
import fs from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import { connect } from 'node:net'
import { mock, test } from 'node:test'

import { until } from '@tsq/testing'

import { HttpServer, silentLogger } from '../../src/index.ts'
import { openFilesLimit } from '../../src/process/open-files-limit.ts'

test('by default an HTTP server takes a quarter of the descriptors', async (t) => {
  // The limit is read once per process. The global `mock` gives this file a process of its own.
  const read = mock.method(fs, 'readFileSync', () => 'Max open files  40  40  files')
  syncBuiltinESMExports()
  const limit = openFilesLimit()
  read.mock.restore()
  syncBuiltinESMExports()
  assert.equal(limit, 40)

  let excess = 0
  await using server = await HttpServer.start({
    address: '127.0.0.1:0',
    routes: [],
    logger: silentLogger(),
    mayExceed: () => ++excess > 0,
  })
  const excessWith = async (count: number) => {
    for (let open = server.connectionCount; open < count; open++) {
      const socket = connect(server.port, '127.0.0.1').on('error', () => {})
      t.after(() => socket.destroy())
    }
    await until('all are accepted', () => server.connectionCount === count)
    return excess
  }
  assert.deepEqual([await excessWith(10), await excessWith(11)], [0, 1])
})
