// Sends 2 GiB through a 256 MiB tmpfs while one message in 5,000 is deferred. Needs root.
//
//   node e2e/dist/compaction/main.js [delay in seconds, default 60]

import assert from 'node:assert/strict'

import { parseNumber } from '@tsq/testing'

import { SmallDisk } from '../crash/small-disk.ts'
import { passThrough } from './pass-through.ts'

const MIB = 1024 * 1024

using disk = SmallDisk.mount(256 * MIB)
assert.ok(disk !== undefined, 'mounting a tmpfs is not permitted: run as root on Linux')
const result = await passThrough(disk.path, 2048 * MIB, parseNumber(process.argv[2] ?? 60) * 1_000)
process.stdout.write(`${JSON.stringify(result, undefined, 2)}\n`)
assert.equal(
  result.deferredAtEnd,
  result.deferred,
  'the delay must outlast the run: pass a longer one',
)
