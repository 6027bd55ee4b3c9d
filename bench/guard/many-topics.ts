// The guard's workloads with thousands of topics or channels. Their cost is per topic or channel.

import { readFileSync } from 'node:fs'
import { mkdtemp } from 'node:fs/promises'
import { join } from 'node:path'

import { NsqdProcess } from '@tsq/testing'

import { cpuMeter } from '../partitions/costs.ts'
import { type GuardedWorkload, type Runs, UNSYNCED } from './workload.ts'

const COUNT = 2_000
const STATS_REQUESTS = 10
const MICROS_PER_TICK = 10_000

/** Posts to the URL with each number appended. Returns nsqd's CPU time in microseconds, as all measurements here do. */
async function postEach(nsqd: NsqdProcess, url: string, body = ''): Promise<number> {
  const micros = cpuMeter([nsqd])
  for (let i = 0; i < COUNT; i++) await nsqd.postOk(`${url}${i}`, body)
  return micros()
}

async function fillTopics(nsqd: NsqdProcess): Promise<void> {
  await postEach(nsqd, '/pub?topic=t', 'x')
  await postEach(nsqd, '/channel/create?channel=c&topic=t')
}

/** The CPU time of a process, and that of its children that have ended. */
function cpuTimesOf(pid: number): { own: number; children: number } {
  const fields = readFileSync(`/proc/${pid}/stat`, 'latin1').split(') ').at(-1)!.split(' ')
  const sumAt = (at: number): number =>
    (Number(fields[at]) + Number(fields[at + 1])) * MICROS_PER_TICK
  return { own: sumAt(11), children: sumAt(13) }
}

async function shutDown(nsqd: NsqdProcess): Promise<number> {
  const before = cpuTimesOf(nsqd.pid).own + cpuTimesOf(process.pid).children
  const { code } = await nsqd.end('SIGTERM')
  if (code !== 0) throw new Error(`nsqd exited with ${code}`)
  return cpuTimesOf(process.pid).children - before
}

function guarded(name: string, measure: (nsqd: NsqdProcess) => Promise<number>): GuardedWorkload {
  const run = async (script: string, dataPath: string): Promise<number> => {
    const command = [process.execPath, script]
    await using nsqd = await NsqdProcess.start({
      command,
      dataPath,
      flags: UNSYNCED,
      killsOnDispose: true,
    })
    return (await measure(nsqd)) / COUNT
  }
  return {
    name,
    async *runs(script: string, folder: string): Runs {
      for (;;) yield await run(script, await mkdtemp(join(folder, 'run-')))
    },
  }
}

export const MANY_TOPICS: readonly GuardedWorkload[] = [
  guarded('many-topics-create', (nsqd) => postEach(nsqd, '/topic/create?topic=t')),
  guarded('many-topics-shutdown', async (nsqd) => {
    await fillTopics(nsqd)
    return shutDown(nsqd)
  }),
  guarded('many-topics-stats', async (nsqd) => {
    await fillTopics(nsqd)
    // The restart, here and below, leaves no checkpoints or syncs to run in the background.
    await shutDown(nsqd)
    await nsqd.restart()
    const micros = cpuMeter([nsqd])
    for (let i = 0; i < STATS_REQUESTS; i++) await nsqd.get('/stats?format=json')
    return micros() / STATS_REQUESTS
  }),
  guarded('many-channels-delete', async (nsqd) => {
    await nsqd.createTopic('t')
    await postEach(nsqd, '/channel/create?topic=t&channel=c')
    await shutDown(nsqd)
    await nsqd.restart()
    return postEach(nsqd, '/channel/delete?topic=t&channel=c')
  }),
]
