// Checks that a fault does not make a healthy nsqd grow.

import { readdirSync, readFileSync, statSync } from 'node:fs'

import type { Service } from '../site/service.ts'

/** Taking over another node's shards and clients stays well below these. */
const MAX_GROWTH = { descriptors: 150, 'MB of memory': 200, 'kB of log': 500 }

type Usage = Record<keyof typeof MAX_GROWTH, number>

function usageOf({ name, pid }: Service): Usage {
  const residentKb = /^VmRSS:\s*(\d+)/m.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))![1]
  return {
    descriptors: readdirSync(`/proc/${pid}/fd`).length,
    'MB of memory': Math.round(Number(residentKb) / 1_000),
    'kB of log': Math.round(statSync(`${name}.log`).size / 1_000),
  }
}

/** Returns a function that lists what has grown too much since this call. */
export function watchGrowth(service: Service): () => string[] {
  const before = usageOf(service)
  return () => {
    const after = usageOf(service)
    return (Object.keys(MAX_GROWTH) as (keyof Usage)[])
      .filter((what) => after[what] - before[what] > MAX_GROWTH[what])
      .map((what) => `${service.name} has grown from ${before[what]} to ${after[what]} ${what}`)
  }
}
