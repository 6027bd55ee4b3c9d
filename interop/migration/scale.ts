// Measures nsqd's first start on a backlog of NSQ in three channels. Linux only.
// Usage: scale.js <shape> <messages>...

import assert from 'node:assert/strict'
import { appendFileSync } from 'node:fs'

import {
  cpuMicrosBetween,
  NsqdProcess,
  peakResidentBytes,
  Random,
  readCpu,
  TempFolder,
  until,
} from '@tsq/testing'

/** In `gaps`, each channel has finished a random quarter. In `requeued`, it has tried every message once. */
const SHAPES = ['plain', 'gaps', 'requeued']
const RECORD_BYTES = 40
const CHUNK = 50_000
const PER_FILE = 2_500_000
const FIRST_NS = 1_700_000_000_000_000_000n

/** Returns the depth. */
function writeChannel(folder: TempFolder, channel: number, shape: string, count: number): number {
  const random = new Random(channel)
  const chunk = Buffer.alloc(RECORD_BYTES * CHUNK, '.')
  let depth = 0
  for (let first = 0; first < count; first += CHUNK) {
    let at = 0
    for (let number = first; number < Math.min(first + CHUNK, count); number++) {
      if (shape === 'gaps' && random.chance(0.25)) continue
      chunk.writeUInt32BE(RECORD_BYTES - 4, at)
      chunk.writeBigInt64BE(FIRST_NS + BigInt(number * 1_000), at + 4)
      chunk.writeUInt16BE(shape === 'requeued' ? 1 : 0, at + 12)
      chunk.write(number.toString(16).padStart(16, '0'), at + 14, 'latin1')
      at += RECORD_BYTES
      depth += 1
    }
    const file = String(Math.floor(first / PER_FILE)).padStart(6, '0')
    appendFileSync(folder.at(`events:c${channel}.diskqueue.${file}.dat`), chunk.subarray(0, at))
  }
  return depth
}

async function measure(shape: string, count: number): Promise<void> {
  using folder = new TempFolder('import-scale')
  const depths = [1, 2, 3].map((channel) => writeChannel(folder, channel, shape, count))
  const startMs = performance.now()
  await using nsqd = new NsqdProcess({ dataPath: folder.path, killsOnDispose: true })
  const before = readCpu(nsqd.pid)
  await until('the import', () => /listening|FATAL/.test(nsqd.output), {
    timeoutMs: 3_600_000,
    everyMs: 50,
  })
  await nsqd.listening()
  const seconds = (performance.now() - startMs) / 1000
  const cpuSeconds = cpuMicrosBetween(before, readCpu(nsqd.pid))! / 1e6
  assert.deepEqual(
    (await nsqd.topic('events'))?.channels.map(({ depth }) => depth),
    depths,
  )
  const mebibytes = Math.round(peakResidentBytes(nsqd.pid)! / 2 ** 20)
  console.log(
    `${shape}, 3 x ${count}: ${seconds.toFixed(1)} s, ${cpuSeconds.toFixed(1)} s of CPU, ${mebibytes} MiB`,
  )
}

const [wanted = '', ...counts] = process.argv.slice(2)
if (!SHAPES.includes(wanted) || counts.length === 0 || !counts.every((one) => Number(one) > 0)) {
  throw new Error(`usage: scale.js {${SHAPES.join(',')}} <messages>...`)
}
for (const count of counts) await measure(wanted, Number(count))
