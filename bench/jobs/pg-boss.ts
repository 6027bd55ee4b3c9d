import { setTimeout as sleep } from 'node:timers/promises'

import { findFreePort } from '@tsq/testing'
import { TestPostgres } from '@tsq/testing/postgres'

import { loadPeer } from './peers.ts'
import { BULK, type Job, type JobQueue, QUEUE, type Sync } from './system.ts'

const SYNCHRONOUS_COMMIT = { background: 'off', always: 'on' } as const
/** The client works on one batch while the server works on another. */
const FETCHERS = 2
const IDLE_MS = 10
/** pg-boss's own counts are cached. */
const UNFINISHED = "SELECT 1 FROM pgboss.job WHERE state < 'completed' LIMIT 1"

interface Boss {
  start(): Promise<unknown>
  stop(options: object): Promise<void>
  getDb(): { executeSql(text: string): Promise<{ rows: Record<string, string>[] }> }
  createQueue(name: string): Promise<void>
  send(name: string, data: Job): Promise<unknown>
  insert(name: string, jobs: readonly { data: Job }[]): Promise<unknown>
  fetch(name: string, options: object): Promise<{ id: string; data: Job }[]>
  complete(name: string, ids: readonly string[]): Promise<unknown>
  deleteAllJobs(): Promise<unknown>
}

export async function startPgBoss(sync: Sync): Promise<JobQueue> {
  const { exports, version } = loadPeer('pg-boss')
  const { PgBoss } = exports as { PgBoss: new (url: string) => Boss }
  const port = await findFreePort()
  const commit = `synchronous_commit=${SYNCHRONOUS_COMMIT[sync]}`
  const settings = ['listen_addresses=127.0.0.1', `port=${port}`, 'fsync=on', commit]
  const server = await TestPostgres.start(settings)
  const boss = new PgBoss(`postgres://tsq@127.0.0.1:${port}/postgres`)
  await boss.start()
  await boss.createQueue(QUEUE)
  const { rows } = await boss.getDb().executeSql('SHOW server_version')
  return {
    label: `pg-boss ${version}, PostgreSQL ${rows[0]?.['server_version']?.split(' ')[0]}, ${commit}`,
    add: (job) => boss.send(QUEUE, job),
    addBulk: (jobs) =>
      boss.insert(
        QUEUE,
        jobs.map((data) => ({ data })),
      ),
    work: (handler) => work(boss, handler),
    isEmpty: async () => (await boss.getDb().executeSql(UNFINISHED)).rows.length === 0,
    [Symbol.asyncDispose]: async () => {
      await boss.stop({ graceful: false })
      await server[Symbol.asyncDispose]()
    },
  }
}

/** Uses `fetch` and `complete`, because `work()` fetches at most twice a second even with a backlog. */
function work(boss: Boss, handler: (job: Job) => void): AsyncDisposable {
  const stopping = new AbortController()
  const fetchers = Array.from({ length: FETCHERS }, async () => {
    while (!stopping.signal.aborted) {
      const jobs = await boss.fetch(QUEUE, { batchSize: BULK })
      for (const { data } of jobs) handler(data)
      const ids = jobs.map(({ id }) => id)
      await (ids.length === 0 ? sleep(IDLE_MS) : boss.complete(QUEUE, ids))
    }
  })
  return {
    [Symbol.asyncDispose]: async () => {
      stopping.abort()
      await Promise.all(fetchers)
      // Completed rows would slow the next run, and their vacuum that of another system.
      await boss.deleteAllJobs()
    },
  }
}
