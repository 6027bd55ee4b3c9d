// Preloaded into a release's nsqd: reports an almost full disk, so that compaction splits a segment, and kills the process right
// before it truncates that segment.

import fs from 'node:fs'

const SPACE = { type: 0, bsize: 4_096, frsize: 4_096, blocks: 100_000, bfree: 3, bavail: 3 }
/** Index files are truncated too, but are smaller. */
const MIN_SEGMENT_BYTES = 16_384

const { ftruncateSync } = fs
Reflect.set(fs, 'statfsSync', () => SPACE)
Reflect.set(fs, 'ftruncateSync', (descriptor: number, bytes: number): void => {
  if (fs.fstatSync(descriptor).size > MIN_SEGMENT_BYTES) process.kill(process.pid, 'SIGKILL')
  ftruncateSync(descriptor, bytes)
})
