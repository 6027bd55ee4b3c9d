// Measures simulated clusters: node packages/memberlist/dist/test/simulation/numbers.js [seed]

import { parseNumber } from '@tsq/testing'

import { Cluster } from './cluster.ts'
import { countFalsePositives, PLAIN_SWIM } from './lifeguard.ts'

const SECOND = 1_000
const HOUR = 3_600 * SECOND
const seed = parseNumber(process.argv[2] ?? 1)

function print(text: string): void {
  process.stdout.write(`${text}\n`)
}

function seconds(ms: number): string {
  return `${(ms / SECOND).toFixed(1)} s`
}

/** Measures convergence after a mass join, the idle packet rate, and failure detection time. */
function growAndShrink(size: number): void {
  // The seed accepts only a few hundred connections at a time. The other members retry, as in production.
  const cluster = new Cluster({ seed, size, settings: { rejoinIntervalMs: 30 * SECOND } })
  cluster.joinAll(600 * SECOND)
  const joinedMs = cluster.time.now
  cluster.time.advance(60 * SECOND)
  const before = cluster.network.packets
  cluster.time.advance(60 * SECOND)
  const rate = (cluster.network.packets - before) / size / 60
  const found: number[] = []
  for (let i = 0; i < 5; i++) {
    const killedAtMs = cluster.time.now
    cluster.running.at(-1)!.kill()
    cluster.waitForAll(600 * SECOND)
    found.push(cluster.time.now - killedAtMs)
  }
  const deaths = found.toSorted((a, b) => a - b).map(seconds)
  print(
    `${size} members: all see all after ${seconds(joinedMs)}, a death after ${deaths.join(', ')}, ` +
      `${rate.toFixed(2)} packets/s each`,
  )
  cluster.close()
}

function idleDay(): void {
  const cluster = new Cluster({ seed, size: 10 })
  cluster.joinAll()
  cluster.time.advance(24 * HOUR)
  const leaves = cluster.members.reduce((sum, member) => sum + member.count('leave'), 0)
  print(`24 idle hours of 10 members: ${leaves} false deaths`)
  cluster.close()
}

function slowMembers(): void {
  for (const slow of [1, 4, 16]) {
    const slowness = {
      seed,
      size: 128,
      slow,
      stuckMs: 16 * SECOND,
      freeMs: SECOND,
      durationMs: 120 * SECOND,
    }
    const plain = countFalsePositives({ ...slowness, timing: PLAIN_SWIM })
    const lifeguard = countFalsePositives({ ...slowness, timing: {} })
    print(
      `${slow} slow of 128 for two minutes: false deaths with plain SWIM ${plain.atAll}, ` +
        `at healthy members ${plain.atHealthy}; with Lifeguard ${lifeguard.atAll}, ${lifeguard.atHealthy}`,
    )
  }
}

print(`seed ${seed}`)
for (const size of [10, 100, 1_000]) growAndShrink(size)
idleDay()
slowMembers()
