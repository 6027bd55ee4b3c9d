import assert from 'node:assert/strict'
import { test } from 'node:test'

import { IdTakenError } from '@tsq/client'
import type { Queue } from '@tsq/queue'

import type { SimulatedProcess } from '../process.ts'
import { Calls } from './calls.ts'

/** A slow `find` overlaps two adds of one id, and sees the second. Returns the violations. */
async function seeSecondAdd(failsFirst: boolean): Promise<string[]> {
  const violations: string[] = []
  const process = {
    random: { pick: (all: string[]) => all[0], chance: () => false },
    loop: { now: () => 0 },
    history: {
      check: (isRight: boolean, _: string, text: string) => isRight || violations.push(text),
    },
  }
  let see!: (job: { data: number }) => void
  const queue = {
    find: () => new Promise((resolve) => (see = resolve)),
    add: async (data: number) => {
      if (failsFirst && data === 1) throw new Error('the connection was lost')
      if (failsFirst || data === 1) return { status: 'added' }
      throw new IdTakenError({ ids: ['a'], indexes: [0], count: 1 }, 'job', '')
    },
  } as unknown as Queue<number>
  const calls = new Calls(process as unknown as SimulatedProcess, undefined)
  calls.isFaulty = true
  calls.find(queue, 'a')
  await calls.make(queue, ['a'])
  await calls.make(queue, ['a'])
  see({ data: 2 })
  await calls.settle()
  return violations
}

test('a slow find may see an add that succeeded because the one before it failed', async () => {
  assert.deepEqual(await seeSecondAdd(true), [])
})

test('a slow find must not see an add that was refused', async () => {
  assert.deepEqual(await seeSecondAdd(false), ['find a at 0 is 2, not undefined or 1'])
})
