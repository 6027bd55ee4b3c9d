import assert from 'node:assert/strict'
import { test } from 'node:test'

import { roomForRestores } from '../../src/load-replication.ts'

const MIB = 1024 ** 2
const GIB = 1024 ** 3

void test('restores leave a tenth of the volume free, and at most 1 GiB', () => {
  assert.equal(roomForRestores({ free: 900 * MIB, size: 1_000 * MIB }), 800 * MIB)
  assert.equal(roomForRestores({ free: 50 * GIB, size: 100 * GIB }), 49 * GIB)
  assert.equal(roomForRestores({ free: undefined, size: undefined }), undefined)
})
