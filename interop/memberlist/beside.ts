// Compares how soon members detect a join and a death, in our memberlist and HashiCorp's. Each member is a separate
// process: node interop/dist/memberlist/beside.js [rounds] [members]

import { parseNumber, seededRandom } from '@tsq/testing'
import { MemberProcess, type MemberKind } from './member-process.ts'

const random = seededRandom()

const [rounds = 5, size = 5] = process.argv.slice(2).map(parseNumber)

interface Round {
  readonly joinedMs: number
  readonly firstMs: number
  readonly lastMs: number
}

async function playRound(kind: MemberKind): Promise<Round> {
  const members: MemberProcess[] = []
  try {
    for (let i = 0; i < size; i++) {
      members.push(await MemberProcess.start(kind, { name: `m${i}`, preset: 'lan' }))
    }
    const [first, ...others] = members
    const startedAtMs = performance.now()
    for (const member of others) member.do(`join ${first!.address}`)
    const names = members.map(({ name }) => name)
    await Promise.all(
      members.flatMap((member) =>
        names
          .filter((name) => name !== member.name)
          .map((name) => member.untilReported('join', name)),
      ),
    )
    const joinedMs = performance.now() - startedAtMs
    // Let the broadcasts settle, and vary the time of the kill.
    await new Promise((resolve) => setTimeout(resolve, 2_000 + 1_000 * random()))
    const victim = members.pop()!
    const killedAtMs = performance.now()
    void victim.kill()
    const seenMs = await Promise.all(
      members.map(async (member) => {
        await member.untilReported('leave', victim.name)
        return performance.now() - killedAtMs
      }),
    )
    return { joinedMs, firstMs: Math.min(...seenMs), lastMs: Math.max(...seenMs) }
  } finally {
    await Promise.all(members.map((member) => member.kill()))
  }
}

function seconds(values: readonly number[]): string {
  const sorted = values.toSorted((a, b) => a - b)
  const shown = [sorted[0], sorted[sorted.length >> 1], sorted.at(-1)]
  return shown.map((ms) => (ms! / 1_000).toFixed(1)).join(' / ')
}

const kinds = ['ours', '0.7.0'] as const
const played = new Map<MemberKind, Round[]>(kinds.map((kind) => [kind, []]))
for (let i = 0; i < rounds; i++) {
  for (const kind of kinds) played.get(kind)!.push(await playRound(kind))
}
console.log(`${rounds} rounds of ${size} members, lan(); seconds, least / median / most`)
for (const [kind, results] of played) {
  const joined = seconds(results.map(({ joinedMs }) => joinedMs))
  const first = seconds(results.map(({ firstMs }) => firstMs))
  const last = seconds(results.map(({ lastMs }) => lastMs))
  console.log(
    `${kind}: all see all after ${joined}; first sees a death after ${first}, last ${last}`,
  )
}
