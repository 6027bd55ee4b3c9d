// The long jobs on one nsqd, through planned events and through a change of release.

import assert from 'node:assert/strict'
import path from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'

import { findFreePort, NsqdProcess, TempFolder, until } from '@tsq/testing'

import { FaultProxy } from '../../client/fault-proxy.ts'
import { KEY_COUNT, LongJobs } from './long-jobs.ts'
import { ShortJobs } from './short-jobs.ts'

const ROOT = path.resolve(import.meta.dirname, '../../../..')

async function hasWorkers(nsqd: NsqdProcess): Promise<boolean> {
  const channel = await nsqd.channel('exports', 'workers')
  return channel?.clients.length === 2 && channel.in_flight_count === KEY_COUNT
}

/**
 * Each job must run once, in its key's order and in one attempt. Returns the longest wait of
 * another queue's jobs.
 */
export async function throughPlannedEvents(jobMs: number): Promise<number> {
  await using nsqd = await NsqdProcess.start({ keepsPorts: true })
  await using proxy = await FaultProxy.startFaultless(nsqd.tcpPort)
  const connection = { address: nsqd.httpAddress, tcpAddress: proxy.address }
  await using mail = await ShortJobs.start({ connection: nsqd.httpAddress })
  await using jobs = await LongJobs.start({ connection, jobMs })
  const reconnected = (): Promise<void> => until('both workers', () => hasWorkers(nsqd))
  const cut = async (): Promise<void> => {
    await reconnected()
    const dialled = proxy.taps.length
    proxy.cutAll()
    await until('new connections', () => proxy.taps.length >= dialled + 2)
    await reconnected()
  }
  await jobs.during(cut)
  await jobs.during(async () => {
    assert.equal((await nsqd.end('SIGTERM')).code, 0)
    await nsqd.restart()
    await reconnected()
  })
  await mail.finish()
  await jobs.during(async () => {
    // The first wave ends while nsqd is down.
    await sleep(Math.max(0, jobs.running[0]!.startedAtMs + jobMs - performance.now()))
    await nsqd.end('SIGTERM')
    await jobs.endWave()
    await nsqd.restart()
  })
  await jobs.during(cut)
  await jobs.finish()
  assert.deepEqual(jobs.violations(), [])
  return mail.longestWaitMs
}

/** Returns how long the jobs of a killed worker take to start again. */
export async function afterKilledWorker(): Promise<number> {
  await using nsqd = await NsqdProcess.start()
  await using jobs = await LongJobs.start({ connection: nsqd.httpAddress, jobMs: 0 })
  const killed = await jobs.during(() => jobs.kill(jobs.running[0]!.worker))
  const killedAtMs = performance.now()
  const returnedMs = await jobs.during(async () => performance.now() - killedAtMs)
  await jobs.finish()
  const expected = killed.map(({ id }) => `job ${id} ran as attempts [1,1]`)
  assert.deepEqual(jobs.violations().toSorted(), expected.toSorted())
  return returnedMs
}

/**
 * Upgrades nsqd while the older release's workers run the first wave, and then adds a worker of
 * this checkout. Every job must finish, and may repeat only after a kill. Returns the number of runs.
 */
export async function throughUpgrade(
  older: string,
  signal: 'SIGTERM' | 'SIGKILL',
): Promise<number> {
  using folder = new TempFolder('upgrade')
  const [http, tcp] = [`127.0.0.1:${await findFreePort()}`, `127.0.0.1:${await findFreePort()}`]
  const start = (checkout: string): Promise<NsqdProcess> =>
    NsqdProcess.start({
      command: [process.execPath, path.resolve(checkout, 'packages/tsq/bin/nsqd.js')],
      dataPath: folder.path,
      flags: [`--http-address=${http}`, `--tcp-address=${tcp}`, '--shutdown-grace=1s'],
    })
  await using before = await start(older)
  await using jobs = await LongJobs.start({ connection: http, jobMs: 0, checkout: older })
  await jobs.during(async () => {
    // Lets a checkpoint store the leases.
    await sleep(2_000)
    await before.end(signal)
  })
  await using after = await start(ROOT)
  jobs.addWorker(ROOT)
  const hasAllWorkers = async (): Promise<boolean> =>
    (await after.channel('exports', 'workers'))?.clients.length === 3
  await until('the workers of both releases', hasAllWorkers)
  await jobs.finish()
  if (signal === 'SIGTERM') assert.deepEqual(jobs.violations(), [])
  return jobs.runs.length
}
