// Measures how long other clients wait while the device under a lone synced publisher completes no write. The device is a
// loop device whose image is on a frozen file system. Requires root and xfsprogs.
//
// unshare --mount node e2e/dist/crash/stuck-disk.js

import { execFile } from 'node:child_process'
import { setTimeout as sleep } from 'node:timers/promises'
import { promisify } from 'node:util'

import { Client, LoopDisk, NsqdProcess, TempFolder } from '@tsq/testing'

const STUCK_MS = 2_000
const run = promisify(execFile)

/** Publishes until aborted, and returns the longest wait for a response, in ms. */
async function longestWait(
  nsqd: NsqdProcess,
  topic: string,
  stop: AbortSignal,
  pauseMs = 0,
): Promise<number> {
  using client = await Client.open(nsqd.tcpAddress)
  let longest = 0
  while (!stop.aborted) {
    const start = performance.now()
    const response = await client.publish(topic, 'x'.repeat(200))
    if (response !== 'OK') throw new Error(response)
    longest = Math.max(longest, performance.now() - start)
    if (pauseMs > 0) await sleep(pauseMs)
  }
  return Math.round(longest)
}

async function stick(outer: LoopDisk): Promise<void> {
  await sleep(1_000)
  await run('fsfreeze', ['--freeze', outer.path])
  await sleep(STUCK_MS)
  await run('fsfreeze', ['--unfreeze', outer.path])
}

for (const kind of ['ext4', 'xfs'] as const) {
  for (const flag of ['--blocking-sync=false', '--blocking-sync']) {
    using folder = new TempFolder('stuck-disk')
    using outer = new LoopDisk(folder.path, 'ext4', 512)
    using disk = new LoopDisk(outer.path, kind)
    await using nsqd = await NsqdProcess.start({
      dataPath: disk.path,
      flags: ['--ack-after=fsync', flag],
    })
    for (const time of ['first', 'second']) {
      const ending = new AbortController()
      const [publisher, other] = await Promise.all([
        longestWait(nsqd, 'orders', ending.signal),
        longestWait(nsqd, 'live#ephemeral', ending.signal, 10),
        stick(outer).finally(() => ending.abort()),
      ])
      const waits = `the publisher waited ${publisher} ms, another client ${other} ms`
      process.stdout.write(`${kind}, ${flag}, stuck for the ${time} time: ${waits}\n`)
    }
  }
}
