// Makes a series of calls with Node's `Queue`, or with a driver of interop/libraries.
//
// A driver gets `{ call: "measure", op, ids, callers, seconds }`. Its callers take the ids in order,
// until those or the seconds run out. It checks each result as `nodeCallsOf` does, and replies with
// a `Measured`.

import { spawn } from 'node:child_process'
import path from 'node:path'
import { createInterface } from 'node:readline'

import type { Queue } from 'tsq'

import { built, ROOT } from '../defaults/programs.ts'
import { CALLS, DATA, expectResult } from './calls.ts'
import { subjectOf } from './subjects.ts'

/** `rerun` comes last, because its records would change the cost of the others. */
export const OPERATIONS = [...CALLS, 'update', 'list', 'retry', 'drop', 'rerun'] as const
export type Operation = (typeof OPERATIONS)[number]

/** `python` calls from threads, and `asyncio` from coroutines. */
export const LANGUAGES = ['node', 'python', 'asyncio', 'go'] as const
export type Language = (typeof LANGUAGES)[number]

export interface Series {
  readonly op: Operation
  readonly ids: readonly string[]
  readonly callers: number
  readonly seconds: number
}

export interface Measured {
  readonly made: number
  readonly seconds: number
  /** The caller's process has used this much. */
  readonly cpuMicros: number
}

export interface Driver extends Disposable {
  measure(series: Series): Promise<Measured>
}

function nodeCallsOf(queue: Queue): Record<Operation, (id: string) => Promise<void>> {
  return {
    ...subjectOf(queue),
    update: async (id) => expectResult('update', await queue.update(id, { data: DATA }), 'updated'),
    list: async () =>
      expectResult('list', (await queue.list({ state: 'delayed', limit: 10 })).jobs.length, 10),
    retry: async (id) => expectResult('retry', await queue.retry(id), 'retried'),
    drop: async (id) => expectResult('drop', await queue.drop(id), 'dropped'),
    rerun: async (id) => expectResult('rerun', await queue.rerun(id), 'added'),
  }
}

function nodeDriver(queue: Queue): Driver {
  const calls = nodeCallsOf(queue)
  return {
    async measure({ op, ids, callers, seconds }) {
      const [beganMs, cpuBefore] = [performance.now(), process.cpuUsage()]
      let made = 0
      const callInTurn = async (): Promise<void> => {
        while (made < ids.length && performance.now() - beganMs < seconds * 1_000)
          await calls[op](ids[made++]!)
      }
      await Promise.all(Array.from({ length: callers }, callInTurn))
      const { user, system } = process.cpuUsage(cpuBefore)
      return { made, seconds: (performance.now() - beganMs) / 1_000, cpuMicros: user + system }
    },
    [Symbol.dispose]() {},
  }
}

export function openDriver(language: Language, queue: Queue, address: string): Driver {
  if (language === 'node') return nodeDriver(queue)
  const [program, ...args] =
    language === 'go'
      ? [built('go-driver')]
      : [built('python-dev'), path.join(ROOT, 'interop/libraries/drivers/driver.py'), language]
  const config = JSON.stringify({ urls: [`http://${address}`], topic: queue.name })
  const child = spawn(program, [...args, config], {
    env: { ...process.env, PYTHONPATH: path.join(ROOT, 'clients/python/src') },
    stdio: ['pipe', 'pipe', 'inherit'],
  })
  const lines: AsyncIterator<string, undefined> = createInterface({ input: child.stdout })[
    Symbol.asyncIterator
  ]()
  return {
    async measure(series) {
      child.stdin.write(`${JSON.stringify({ call: 'measure', ...series })}\n`)
      const { value: line = '{"message":"its driver has exited"}' } = await lines.next()
      const { value, message } = JSON.parse(line) as { value?: Measured; message?: string }
      if (value === undefined) throw new Error(`${series.op} in ${language}: ${message}`)
      if (value.made === 0) throw new Error(`${series.op} in ${language}: no call was made`)
      return value
    },
    [Symbol.dispose]: () => void child.stdin.end(),
  }
}
