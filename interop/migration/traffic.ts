// Publishes and consumes beside the commands of a migration guide.
import { spawn } from 'node:child_process'
import { createInterface } from 'node:readline'
import type { TestContext } from 'node:test'
import { until } from '@tsq/testing'
import { buildReference } from '../build.ts'
import type { ReferenceDaemon } from '../daemons/discovery.ts'

export const ARRIVAL = { timeoutMs: 120_000, everyMs: 100 }

/** Whether it was done; a node that restarts refuses. */
export async function post(url: string, body = ''): Promise<boolean> {
  try {
    const response = await fetch(url, { method: 'POST', body })
    await response.arrayBuffer()
    return response.ok
  } catch {
    return false
  }
}

/** NSQ's own nsq_tail on a channel of all nodes; gives what it has printed so far. */
export async function consume(
  t: TestContext,
  lookupd: ReferenceDaemon,
  topic: string,
  channel: string,
): Promise<ReadonlySet<string>> {
  const tail = spawn(
    await buildReference('nsq_tail'),
    [
      `--topic=${topic}`,
      `--channel=${channel}`,
      `--lookupd-http-address=${lookupd.httpAddress}`,
      '--consumer-opt=lookupd_poll_interval,200ms',
      '--consumer-opt=max_attempts,0',
    ],
    { stdio: ['ignore', 'pipe', 'ignore'] },
  )
  t.after(() => tail.kill('SIGKILL'))
  const got = new Set<string>()
  createInterface({ input: tail.stdout }).on('line', (line) => got.add(line))
  return got
}

/** Waits until each consumer has got all that is published by now. */
export async function arrival(
  published: readonly string[],
  consumers: Readonly<Record<string, ReadonlySet<string>>>,
): Promise<void> {
  const wanted = [...published]
  for (const [name, got] of Object.entries(consumers)) {
    const isWhole = (): boolean => wanted.every((body) => got.has(body))
    await until(`${name} has all ${wanted.length} messages`, isWhole, ARRIVAL)
  }
}
