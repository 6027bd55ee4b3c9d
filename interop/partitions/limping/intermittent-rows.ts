// Faults that come and go: each limping state in turns with health, packet loss, and a second machine that stops.

import { setTimeout as sleep } from 'node:timers/promises'

import { type Row, SPREAD } from './rows.ts'
import { type Direction, drop, type Repair } from './site/network.ts'
import type { Machine, Site } from './site/site.ts'

interface Rhythm {
  readonly faultMs: number
  readonly roundMs: number
  readonly rounds: number
}

/** Each lasts beyond a node's first minute, in which it gets no shards anyway. */
const RHYTHMS: Record<string, Rhythm> = {
  short: { faultMs: 2_000, roundMs: 10_000, rounds: 8 },
  long: { faultMs: 8_000, roundMs: 20_000, rounds: 5 },
  rare: { faultMs: 30_000, roundMs: 300_000, rounds: 3 },
}
/** Longer than the timeout of a write, and too short for an election. */
const STALLS: Rhythm = { faultMs: 3_000, roundMs: 8_000, rounds: 10 }
/** The faults that stop nsqd for the other machines. The rest may leave it a good leader. */
const DROPOUT = /^network:cut$|^process:(nsqd|both):(frozen|killed)$/
/** No failover is quicker. */
const FAILOVER_MS = 3_000
const LOSS_MS = 70_000
/** Long enough for the node's shards to be taken over. */
const FIRST_STOP_MS = 20_000
/** Its NATS server has started by then, and its nsqd has not. */
const CATCHING_UP_MS = 1_000
const SECOND_STOP_MS = 70_000

function inTurns(name: string, { faultMs, roundMs, rounds }: Rhythm, row: Row): Row {
  const isDropout = DROPOUT.test(row.name)
  return {
    ...row,
    name: `${name}:${row.name}`,
    allowsNotice: true,
    mayGoUnnoticed: !isDropout,
    lastsMs: (rounds - 1) * roundMs + faultMs,
    calmMs: isDropout ? Math.min(0.9 * faultMs, FAILOVER_MS) : undefined,
    async inject(roles, site, onRelapse) {
      let repair = await row.inject(roles, site)
      const alternate = async (): Promise<void> => {
        for (let round = 1; ; round++) {
          await sleep(faultMs)
          await repair()
          if (round === rounds) return
          await sleep(roundMs - faultMs)
          repair = await row.inject(roles, site)
          onRelapse?.()
        }
      }
      const alternated = alternate()
      return () => alternated
    },
  }
}

function lossRow(percent: number, way: string): Row {
  return {
    name: `loss:${percent}:${way}`,
    part: 'network',
    culprits: ['faulty'],
    allowsNotice: true,
    mayGoUnnoticed: percent < 30,
    lastsMs: LOSS_MS,
    inject({ faulty, peer, third }) {
      const outwards = [peer, third].map(({ address }): Direction => [faulty.address, address])
      const inwards = outwards.map(([from, to]): Direction => [to, from])
      const directions = [
        ...(way === 'inwards' ? [] : outwards),
        ...(way === 'outwards' ? [] : inwards),
      ]
      return drop(directions, [`numgen random mod 100 < ${percent}`])
    },
  }
}

async function kill({ nats, nsqd }: Machine): Promise<Repair> {
  const starts = await Promise.all([nats.kill(), nsqd.kill()])
  return () => Promise.all(starts.map((start) => start()))
}

/** The peer is killed and returns. After `wait`, the faulty machine is killed and stays down. */
function secondStop(name: string, wait: (site: Site) => Promise<unknown>): Row {
  return {
    name: `second:${name}`,
    part: 'process',
    culprits: ['faulty'],
    alsoFaulty: 'peer',
    lastsMs: FIRST_STOP_MS + SECOND_STOP_MS,
    async inject({ faulty, peer }, site, onRelapse) {
      const restart = await kill(peer)
      const stopSecond = async (): Promise<Repair> => {
        await sleep(FIRST_STOP_MS)
        await restart()
        await wait(site)
        const repair = await kill(faulty)
        onRelapse?.()
        return repair
      }
      const stopped = stopSecond()
      return async () => (await stopped)()
    },
  }
}

export const INTERMITTENT_ROWS: readonly Row[] = [
  ...Object.entries(RHYTHMS).flatMap(([name, rhythm]) =>
    SPREAD.map((row) => inTurns(name, rhythm, row)),
  ),
  ...SPREAD.filter(({ name }) => name.endsWith(':hung')).map((row) =>
    inTurns('stalls', STALLS, row),
  ),
  ...[5, 15, 30].flatMap((percent) =>
    ['both', 'outwards', 'inwards'].map((way) => lossRow(percent, way)),
  ),
  secondStop('catching-up', () => sleep(CATCHING_UP_MS)),
  secondStop('ok-to-stop', (site) => site.awaitOkToStop()),
]
