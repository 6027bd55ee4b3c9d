// One random scenario on one node: calls race with runs, kills, power cuts and a failing disk.
//
// The model knows what each call has confirmed. Every due time of a confirmed schedule must make one job, and
// no job may be due after the removal of its schedule.

import assert from 'node:assert/strict'

import { inputOutput, noSpace, randomCut } from '@tsq/broker/testing'

import { EVERY_SECOND, LoneQueue, YEARLY } from './lone-queue.ts'

const STEPS = 120
const IDS = ['a', 'b', 'c', 'd', 'e']

/** The time from a schedule's creation to its removal. */
interface Life {
  /** Its jobs have this in their bodies. */
  readonly name: string
  /** When the creation was sent, and when it was confirmed. */
  readonly from: readonly [number, number]
  /** The same for the removal. */
  until?: readonly [number, number]
  /** By due time, the ids of the jobs. */
  readonly jobs: Map<number, Set<string>>
  /** The due times whose job was delivered before its sync, and may then have been lost. */
  readonly unsynced: Set<number>
  /** The last due time that had run when the removal was sent. */
  ranUntilMs?: number
}

export async function runModel(seed: number): Promise<number> {
  const queue = await LoneQueue.start(seed)
  const { random, timeline } = queue
  const lives = new Map<string, Life>()
  const current = new Map<string, Life>()
  const dormant = new Set<string>()
  let doubtful: { life: Life; dueMs: number; id: string }[] = []
  let tokens = 0

  function collect(): void {
    const { log } = queue.part
    const isSynced = (id: string): boolean => {
      const sequence = Number.parseInt(id.slice(6), 16)
      return sequence < log.ackedSequence && log.failureOf(sequence, sequence + 1) === undefined
    }
    for (const { id, body } of queue.take()) {
      const [name, due] = body.split(' ') as [string, string]
      const [life, dueMs] = [lives.get(name)!, Number(due)]
      life.jobs.set(dueMs, (life.jobs.get(dueMs) ?? new Set<string>()).add(id))
      doubtful.push({ life, dueMs, id })
    }
    doubtful = doubtful.filter(({ id }) => !isSynced(id))
  }

  async function crash(): Promise<void> {
    collect()
    const isCut = random.chance(0.6)
    // A later power cut can still lose what a kill has left unsynced.
    for (const { life, dueMs } of doubtful.splice(0)) life.unsynced.add(dueMs)
    const files = isCut ? queue.files.afterPowerCut(randomCut(random)) : queue.files.afterKill()
    await queue.open(files, random.pick([0, 300, 4_000]))
  }

  /** Repeats a change, with its token, until it is confirmed. */
  async function change(call: object): Promise<readonly [number, number]> {
    const [sentMs, token] = [queue.nowMs, String(++tokens)]
    if (random.chance(0.3)) {
      void queue.begin([{ ...call, token }])
      await timeline.pass(random.pick([0, 0.01, 1]))
      await crash()
    }
    for (let attempt = 0; attempt < 20; attempt++) {
      const [reply] = await queue.callAll([{ ...call, token }])
      if (reply!.outcome !== 'unknown') {
        assert.notEqual(reply!.outcome, 'refused', reply!.detail ?? '')
        return [sentMs, queue.nowMs]
      }
      queue.faulty.heal()
      await timeline.pass(700)
    }
    throw new Error('a call was never confirmed')
  }

  async function toggle(): Promise<void> {
    const id = random.pick(IDS)
    const known = current.get(id)
    if (known !== undefined) {
      known.ranUntilMs = (await queue.call('find_schedule', { id })).schedule?.last ?? 0
      known.until = await change({ op: 'unschedule', id })
      current.delete(id)
      return
    }
    const name = `${id}${lives.size}`
    const from: [number, number] = [0, 0]
    const life = { name, from, jobs: new Map(), unsynced: new Set<number>() }
    lives.set(name, life)
    const definition = { ...EVERY_SECOND, body: `${name} {{due_ms}}` }
    from.splice(0, 2, ...(await change({ op: 'schedule', id, definition })))
    current.set(id, life)
  }

  /** These never run, so their records stay behind in old segments. */
  async function toggleDormant(): Promise<void> {
    const id = `z${random.below(8)}`
    if (dormant.delete(id)) return void (await change({ op: 'unschedule', id }))
    await change({ op: 'schedule', id, definition: YEARLY })
    dormant.add(id)
  }

  const actions: (() => unknown)[] = [
    toggle,
    toggle,
    toggleDormant,
    toggleDormant,
    crash,
    () => timeline.pass(random.below(3_000)),
    () => timeline.pass(random.pick([5_000, 15_000])),
    // Stops within the turns of a run.
    () => timeline.pass(1_000 - (queue.nowMs % 1_000) + random.pick([0, 0.01, 1])).then(crash),
    () => queue.faulty.fail('writev', noSpace, /\.log$/),
    () => queue.faulty.fail('syncLater', inputOutput, /\.log$/),
    () => queue.faulty.heal(),
    () => queue.faulty.heal(),
  ]
  for (let step = 0; step < STEPS; step++) {
    await random.pick(actions)()
    collect()
    assert.deepEqual(await queue.ids(), [...current.keys(), ...dormant].toSorted(), `step ${step}`)
  }

  queue.faulty.heal()
  const endMs = queue.nowMs
  for (let i = 0; i < 10; i++) await timeline.pass(1_000).then(collect)
  let count = 0
  for (const { name, from, until, ranUntilMs = endMs, jobs, unsynced } of lives.values()) {
    // A run that a power cut has undone is not repeated once its schedule is removed.
    const lastMs = until === undefined ? endMs : ranUntilMs - 1
    for (let ms = Math.floor(from[1] / 1_000 + 1) * 1_000; ms <= lastMs; ms += 1_000)
      assert.ok(jobs.has(ms), `${name} lacks ${ms}`)
    for (const [ms, ids] of jobs) {
      assert.ok(ids.size === 1 || unsynced.has(ms), `${name} has ${ids.size} jobs for ${ms}`)
      assert.ok(ms > from[0] - 1 && ms <= (until?.[1] ?? Infinity), `${name} ran for ${ms}`)
    }
    count += jobs.size
  }
  return count
}
