// Runs a script on both nsqds in lockstep and compares the observations.
//
// Each script is played once. A step is over when both nsqds have run it, ours has nothing under way in the topics that it
// affects, and the reference shows the same. Without that, its late effects would race with the next step.
import { setTimeout as sleep } from 'node:timers/promises'
import { GIVE_UP_MS } from './connection.ts'
import { type Difference, differences, type Pair } from './differences.ts'
import * as http from './http.ts'
import type { Play, Player } from './player.ts'
import { describeStep, type Script, type Step } from './script.ts'

/** The pause after bytes that get no response, so that the next ones are likely to arrive separately. */
const PIECE_GAP_MS = 5
const MAX_POLL_MS = 200

/** The first step at which the two nsqds differ. */
export interface Mismatch extends Pair {
  readonly script: Script
  readonly at: number
}

export interface Players {
  readonly theirs: Player
  readonly ours: Player
}

/** The observations without the deliberate differences, and which differences occurred. */
interface Compared {
  readonly pair: Pair
  readonly met: readonly Difference[]
}

type Plays = { readonly [who in keyof Players]: Play }

/** Plays a script on both. `used` counts the deliberate differences that were met. */
export async function compare(
  script: Script,
  players: Players,
  used: Map<Difference, number>,
): Promise<Mismatch | undefined> {
  const plays = { theirs: players.theirs.begin(), ours: players.ours.begin() }
  try {
    const holders = new Set<number>()
    for (const [at, step] of script.steps.entries()) {
      await Promise.all([plays.theirs.take(step), plays.ours.take(step)]).catch(
        (cause: unknown) => {
          throw new Error(`script ${script.name}, step ${at}: ${describeStep(step)}`, { cause })
        },
      )
      if (step.kind === 'send' && !step.hasResponse && step.isSubscribed !== true)
        await sleep(PIECE_GAP_MS)
      const { pair, met, isLast } = await settle(script, at, plays, holders)
      for (const difference of met) used.set(difference, (used.get(difference) ?? 0) + 1)
      if (!isSame(pair)) return { script, at, ...pair }
      if (isLast) return undefined
    }
    return undefined
  } finally {
    plays.theirs.close()
    plays.ours.close()
    await cleanUp(script, players)
  }
}

/** Observes both until the step is over, or until it is clear that they will not agree. */
async function settle(
  script: Script,
  at: number,
  plays: Plays,
  holders: Set<number>,
): Promise<Compared & { readonly isLast: boolean }> {
  const step = script.steps[at]!
  const both = [plays.theirs, plays.ours]
  const topics = topicsAffected(script, at)
  const giveUpMs = performance.now() + GIVE_UP_MS
  for (let pollMs = 2; ; pollMs = Math.min(2 * pollMs, MAX_POLL_MS)) {
    await Promise.all(both.map((play) => play.readQueues(topics, script.via)))
    const seen = reconcile(plays)
    const isLast =
      seen.met.some(({ endsScript }) => endsScript === true) || isOver(step, seen.pair, holders)
    const pair = isLast
      ? { ...seen.pair, theirs: { ...seen.pair.theirs, queues: seen.pair.ours.queues } }
      : seen.pair
    const result = { pair, met: seen.met, isLast }
    if (isSame(pair) && (isLast || plays.ours.isAtRest)) return result
    if (performance.now() > giveUpMs) {
      if (!isSame(pair)) return result
      throw new Error(
        `script ${script.name}, step ${at}: our nsqd does not come to rest: ${pair.ours.queues.join('; ')}`,
      )
    }
    await sleep(pollMs)
    // The statistics also list producers, whose connections nsqd forgets a moment after they have closed.
    if (step.kind === 'http' && step.method === 'GET' && step.target.startsWith('/stats')) {
      await Promise.all(both.map((play) => play.call(step)))
    }
  }
}

/** The topics that a step may change: those that its request, or its connection so far, has named. */
function topicsAffected({ steps, topics, isDamaged }: Script, at: number): readonly string[] {
  const step = steps[at]!
  if (step.kind === 'http') {
    return step.method === 'POST'
      ? topics.filter((name) => step.target.includes(http.topicQuery(name)))
      : []
  }
  if (isDamaged === true || !('on' in step)) return []
  const sent = steps
    .slice(0, at + 1)
    .flatMap((one) => (one.kind === 'send' && one.on === step.on ? one.parts : []))
  return topics.filter((name) =>
    sent.some((part) => Buffer.isBuffer(part) && part.includes(` ${name}`)),
  )
}

/**
 * Ours gives the messages of a closed connection to others at once, the reference after their timeout: from there on the
 * counts differ, so the script ends.
 *
 * @param holders connections that were delivered messages; added to.
 */
function isOver(step: Step, { ours }: Pair, holders: Set<number>): boolean {
  if (step.kind === 'close' && holders.has(step.on)) return true
  for (const [on, seen] of Object.entries(ours.connections)) {
    if (seen.messages.length > 0) holders.add(Number(on))
    if (seen.state !== 'open' && holders.has(Number(on))) return true
  }
  return false
}

async function cleanUp({ topics, via }: Script, players: Players): Promise<void> {
  const deletions = [players.theirs.begin(), players.ours.begin()].map(async (play) => {
    for (const topic of topics) {
      await play.call({ ...http.http('POST', `/topic/delete?${http.topicQuery(topic)}`), via })
    }
  })
  await Promise.all(deletions)
}

function reconcile(plays: Plays): Compared {
  let pair: Pair = { theirs: plays.theirs.observe(), ours: plays.ours.observe() }
  const met: Difference[] = []
  for (const difference of differences) {
    if (isSame(pair)) break
    const next = difference.reconcile?.(pair) ?? pair
    if (JSON.stringify(next) === JSON.stringify(pair)) continue
    met.push(difference)
    pair = next
  }
  return { pair, met }
}

function isSame({ theirs, ours }: Pair): boolean {
  return JSON.stringify(theirs) === JSON.stringify(ours)
}

export function describeMismatch({ script, at, theirs, ours }: Mismatch): string {
  const lines = script.steps.slice(0, at + 1).map((step) => `  ${describeStep(step)}`)
  return [
    `script ${script.name}, step ${at}:`,
    ...lines,
    ...firstDifference(JSON.stringify(theirs, undefined, 1), JSON.stringify(ours, undefined, 1)),
  ].join('\n')
}

const CONTEXT_LINES = 3
const SHOWN_LINES = 9

function firstDifference(theirs: string, ours: string): string[] {
  const left = theirs.replaceAll('\\n', '\n').split('\n')
  const right = ours.replaceAll('\\n', '\n').split('\n')
  let at = 0
  while (left[at] !== undefined && left[at] === right[at]) at += 1
  const from = Math.max(0, at - CONTEXT_LINES)
  const shown = (lines: readonly string[]): string[] =>
    lines.slice(from, from + SHOWN_LINES).map((text) => `    ${text}`)
  return ['  nsqd 1.3.0:', ...shown(left), '  ours:', ...shown(right)]
}
