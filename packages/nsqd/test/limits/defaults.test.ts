// The values of docs/reference/limits.md whose boundary other tests reach with a smaller setting, or through the constant.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import { PAUSE_MS } from '@tsq/cluster'
import { resolveOptions } from '@tsq/daemon'

import { nsqdOptions } from '../../src/index.ts'
import { MAX_WATCHES } from '../../src/jobs/watching/watcher.ts'
import { MAX_WATCHERS } from '../../src/jobs/watching/watchers.ts'
import { FULL_RESPONSE_LENGTH, MAX_CONSUMERS } from '../../src/receive/limits.ts'

const MIB = 1024 * 1024

test('the caches and the buffers of connections have their stated sizes', () => {
  const resolved = resolveOptions(nsqdOptions, { program: 'nsqd', argv: [], env: {} })
  assert.ok(resolved.kind === 'options')
  const { tailBytesPerTopic, tailBytes, connectionBytes } = resolved.values
  assert.deepEqual([tailBytesPerTopic, tailBytes, connectionBytes], [16 * MIB, 64 * MIB, 256 * MIB])
})

test('watches and HTTP consumers have their stated limits', () => {
  assert.deepEqual(
    [MAX_WATCHES, MAX_WATCHERS, MAX_CONSUMERS, FULL_RESPONSE_LENGTH],
    [100_000, 10_000, 10_000, MIB],
  )
})

test('a change of the partition count pauses publishes for 5 s, and at most for 1 h', () => {
  assert.deepEqual([PAUSE_MS.default, PAUSE_MS.maximum], [5_000, 3_600_000])
})
