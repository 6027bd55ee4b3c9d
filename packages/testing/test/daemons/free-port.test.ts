import assert from 'node:assert/strict'
import { test } from 'node:test'

import { findFreePort } from '../../src/daemons/free-port.ts'
import { moduleFile } from '../../src/paths.ts'

test('two callers that start at the same block never share a port', async () => {
  // A second instance of the module shares no state, like another process.
  const other = await import(`${moduleFile(import.meta, '../../src/daemons/free-port')}?other`)
  const ports = new Set()
  for (let i = 0; i < 50; i++) ports.add(await findFreePort()).add(await other.findFreePort())
  assert.equal(ports.size, 100)
})
