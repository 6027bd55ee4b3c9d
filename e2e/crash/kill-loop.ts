import { setTimeout as sleep } from 'node:timers/promises'

import { NsqdProcess, Random } from '@tsq/testing'

import type { Kills } from './long-form.ts'

const MIN_UPTIME_MS = 5
/** Small, so that segments are created and deleted. */
const FLAGS = ['--max-bytes-per-file=200000', '--sync-timeout=500ms']

/** The clients of a kill loop, and the guarantee that they check. */
export interface Workload {
  /** nsqd is killed after a random time up to this. */
  readonly maxUptimeMs: number
  /** Creates the topic. */
  prepare(nsqd: NsqdProcess): Promise<void>
  /** Runs the clients of one process, and resolves when all of their connections have closed. */
  run(port: number, killed: AbortSignal): Promise<unknown>
  /**
   * Completes the work on the last process, and returns how many messages there were.
   *
   * @throws if the guarantee was violated at any time.
   */
  verify(nsqd: NsqdProcess): Promise<number>
}

/** Kills and restarts one nsqd repeatedly under a workload. Returns how many messages there were. */
export async function runKillLoop(
  WorkloadClass: new (random: Random) => Workload,
  { seed, rounds, ackAfter }: Kills,
): Promise<number> {
  const random = new Random(seed)
  const workload = new WorkloadClass(random)
  const flags = [`--ack-after=${ackAfter}`, ...FLAGS]
  await using nsqd = await NsqdProcess.start({ flags, killsOnDispose: true })
  try {
    await workload.prepare(nsqd)
    for (let round = 0; round < rounds; round++) {
      const killed = new AbortController()
      const running = workload.run(nsqd.tcpPort, killed.signal)
      await sleep(random.between(MIN_UPTIME_MS, workload.maxUptimeMs))
      killed.abort()
      const { code, signal } = await nsqd.end('SIGKILL')
      await running
      if (signal !== 'SIGKILL') throw new Error(`nsqd had ended with ${code ?? signal}`)
      await nsqd.restart()
    }
    return await workload.verify(nsqd)
  } catch (error) {
    throw new Error(`seed ${seed}: ${(error as Error).message}\n${nsqd.output}`, { cause: error })
  }
}

/** @throws the first failure that one of the clients has recorded. */
export function assertNoFailure(clients: readonly { readonly failure: Error | undefined }[]): void {
  for (const { failure } of clients) if (failure !== undefined) throw failure
}
