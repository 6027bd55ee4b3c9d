// The guard's workloads for the calls of `Queue` that concern one job. Each side uses its own client.

import { NsqdProcess } from '@tsq/testing'
import type { Queue } from 'tsq'

import { type Call, Caller } from '../calls/calls.ts'
import { subjectOf } from '../calls/subjects.ts'
import { cpuMeter } from '../partitions/costs.ts'
import { startCluster, untilSpread } from './partitioned.ts'
import { libraryOf, SYNCED } from './queue.ts'
import type { GuardedWorkload, Runs } from './workload.ts'

const CALLERS = 16
const WARM_UP_RUNS = 3

interface Started extends AsyncDisposable {
  readonly queue: Queue
  /** The HTTP address that the queue uses. */
  readonly address: string
  /** The nsqds and the NATS servers. */
  readonly servers: Parameters<typeof cpuMeter>[0]
}

/** @param nsqd the script that starts nsqd. The client is that of the same checkout. */
export async function startQueue(
  nsqd: string,
  folder: string,
  isReplicated: boolean,
): Promise<Started> {
  const { Queue } = await libraryOf(nsqd)
  const command = [process.execPath, nsqd]
  const started = isReplicated
    ? await startCluster(nsqd, folder)
    : await NsqdProcess.start({ command, dataPath: folder, flags: SYNCED, killsOnDispose: true })
  const isAlone = started instanceof NsqdProcess
  const address = (isAlone ? started : started.nodes[0]!).httpAddress
  const queue = new Queue('jobs', { connection: address })
  const stop = async (): Promise<void> => {
    await queue.close()
    await started[Symbol.asyncDispose]()
  }
  try {
    await queue.ready()
    if (!isAlone) await untilSpread(started, 'jobs')
  } catch (error) {
    await stop()
    throw error
  }
  const servers = isAlone ? [started] : [...started.nodes, ...started.nats.servers]
  return { queue, address, servers, [Symbol.asyncDispose]: stop }
}

/** Yields the CPU time per call of the servers and the client together. */
function guarded(call: Call, isReplicated: boolean): GuardedWorkload {
  const count = isReplicated ? 500 : 1_500
  return {
    name: `call-${call}${isReplicated ? '-replicated' : ''}`,
    needs: 'track_ids',
    async *runs(nsqd: string, folder: string): Runs {
      await using started = await startQueue(nsqd, folder, isReplicated)
      const caller = new Caller(subjectOf(started.queue))
      for (let run = 0; ; run++) {
        await caller.prepare(count)
        const micros = cpuMeter([...started.servers, process])
        await caller.run(call, CALLERS, count)
        if (run >= WARM_UP_RUNS) yield micros() / count
      }
    },
  }
}

export const CALLS_OF_QUEUE: readonly GuardedWorkload[] = [
  ...(['find', 'miss', 'replace', 'counts', 'promote', 'cancel'] as const).map((call) =>
    guarded(call, false),
  ),
  guarded('find', true),
  guarded('cancel', true),
]
