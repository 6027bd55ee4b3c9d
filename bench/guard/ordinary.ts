// The guard's workloads at moderate rates, and those that compare bytes read instead of CPU time.

import { type Backlog, BACKLOGS, drain } from '../ordinary/rereads.ts'
import { LOADS, SteadyRun } from '../ordinary/steady.ts'
import type { GuardedWorkload } from './workload.ts'

const WARM_UP_SECONDS = 3
const SECONDS = 3

function steady(name: keyof typeof LOADS): GuardedWorkload {
  return {
    name,
    async measure(nsqd: string, folder: string): Promise<number> {
      await using run = await SteadyRun.start(nsqd, LOADS[name], folder)
      await run.turn(WARM_UP_SECONDS)
      return await run.turn(SECONDS)
    },
  }
}

function bytesRead(name: string, backlog: Backlog): GuardedWorkload {
  return {
    name: `bytes-read-${name}`,
    needs: backlog.setting,
    async measure(nsqd: string, folder: string): Promise<number> {
      const { readBytes, deliveredBytes } = await drain(nsqd, backlog, folder)
      return readBytes / deliveredBytes
    },
  }
}

export const ORDINARY: readonly GuardedWorkload[] = [
  steady('steady-rdy-1'),
  steady('steady-rdy-200'),
  steady('steady-tls'),
  steady('steady-deflate'),
  steady('steady-ephemeral'),
  steady('steady-1000-topics'),
  steady('steady-1-mb'),
  bytesRead('retries', BACKLOGS['ordered-retries']),
  bytesRead('tenants', { ...BACKLOGS['skewed-tenants'], count: 200_000 }),
]
