// One nsqd's clock is wrong by two hours. That alone excuses nothing.

import { renameSync, writeFileSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'

import type { Machine } from '../../partitions/limping/site/site.ts'
import { LIMIT_MS } from '../../partitions/limping/verdict/judge.ts'
import { log } from '../log.ts'
import { asFault, diagnose, drawRoles, type Step, type Steps } from './faults.ts'
import { restart } from './operations.ts'

const WRONG_CLOCK = new URL('../../partitions/machines/wrong-clock.js', import.meta.url).href
const TWO_HOURS_MS = 7_200_000
/** The nodes have compared their clocks several times by then. */
const COMPARED_MS = 20_000

const fileOf = ({ number }: Machine): string => `${number}-clock`

function setClock(machine: Machine, aheadMs: number): void {
  log(`the clock of ${machine.nsqd.name} is ahead by ${aheadMs} ms`)
  writeFileSync('clock.new', String(aheadMs))
  renameSync('clock.new', fileOf(machine))
}

/** From its next start, the machine's nsqd has a clock that the steps can set. */
export function installClock(machine: Machine): void {
  setClock(machine, 0)
  // The archive's launcher passes no flags to its Node.
  const env = [`CLOCK_FILE=${fileOf(machine)}`, `NODE_OPTIONS=--import=${WRONG_CLOCK}`]
  machine.nsqd.command = ['env', ...env, ...machine.nsqd.command]
}

/** The node first keeps its own shards with the wrong clock, and then another node fails. */
function wrongClock(aheadMs: number, corrected: 'running' | 'restart'): Step {
  return async (stage, random) => {
    const { faulty, peer, third } = drawRoles(stage, random)
    setClock(faulty, aheadMs)
    stage.workload.publishAll()
    await sleep(COMPARED_MS)
    await diagnose(stage, [faulty], [peer, third], { isDue: true })
    await asFault(stage, { keepsLeases: true }, async () => {
      log(`killing ${peer.nsqd.name}`)
      stage.disrupt(peer)
      const start = await peer.nsqd.kill()
      stage.workload.publishAll()
      await sleep(LIMIT_MS)
      await start()
    })
    if (corrected === 'running') setClock(faulty, 0)
    else await restart(stage, faulty, () => setClock(faulty, 0))
    await stage.untilRecovered()
  }
}

export const WRONG_CLOCKS: Steps = {
  'clock:ahead:running': wrongClock(TWO_HOURS_MS, 'running'),
  'clock:ahead:restart': wrongClock(TWO_HOURS_MS, 'restart'),
  'clock:behind:running': wrongClock(-TWO_HOURS_MS, 'running'),
  'clock:behind:restart': wrongClock(-TWO_HOURS_MS, 'restart'),
}
