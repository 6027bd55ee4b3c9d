// The guard's workloads at moderate rates, and those that compare bytes read instead of CPU time.

import { mkdtemp } from 'node:fs/promises'
import { join } from 'node:path'

import { type Backlog, BACKLOGS, drain } from '../ordinary/rereads.ts'
import { LOADS, SteadyRun } from '../ordinary/steady.ts'
import type { GuardedWorkload, Runs } from './workload.ts'

const WARM_UP_SECONDS = 3
const SECONDS = 2

function steady(name: keyof typeof LOADS): GuardedWorkload {
  return {
    name,
    async *runs(nsqd: string, folder: string): Runs {
      await using run = await SteadyRun.start(nsqd, LOADS[name], folder)
      await run.turn(WARM_UP_SECONDS)
      for (;;) yield await run.turn(SECONDS)
    },
  }
}

function bytesRead(name: string, backlog: Backlog): GuardedWorkload {
  return {
    name: `bytes-read-${name}`,
    needs: backlog.setting,
    async *runs(nsqd: string, folder: string): Runs {
      for (;;) {
        const { readBytes, deliveredBytes } = await drain(
          nsqd,
          backlog,
          await mkdtemp(join(folder, 'run-')),
        )
        yield readBytes / deliveredBytes
      }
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
