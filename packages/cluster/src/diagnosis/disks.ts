// Times synced writes on this node's disk, and one on each server of one of its shards.

import { open, rm } from 'node:fs/promises'
import path from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'

import { type Diagnosis, STUCK_DISK_MS } from '@tsq/admin/stats'

import type { NatsAccess } from '../replication/nats/access.ts'

const POLL_MS = 50
const FILE = 'diagnosis.tmp'
/** One write in 250 ms may be a busy disk. Several in a row show one that allows only a few a second. */
const WRITES = 3
/**
 * A disk that keeps stalling blocks this process too, so a test begins just when the disk works.
 * The pauses make it last until the next stall. What they take beyond their time counts.
 */
const PAUSE_MS = 200

/** The stream of a shard that the node leads. */
export interface OwnStream {
  readonly name: string
  /** Resolves once NATS has acknowledged one more record. */
  write(): Promise<void>
}

/** Undefined unless it succeeds within {@link STUCK_DISK_MS}. */
function inTime<T>(work: Promise<T>): Promise<T | undefined> {
  return Promise.race([
    work.catch(() => undefined),
    sleep(STUCK_DISK_MS, undefined, { ref: false }),
  ])
}

const since = (startMs: number): number => Math.round(performance.now() - startMs)

export class DiskTest {
  readonly #file: string
  /** A disk that hangs must not take one more thread for each test. */
  #writing: { readonly startMs: number; readonly ms: Promise<number | null> } | undefined

  constructor(dataPath: string) {
    this.#file = path.join(dataPath, FILE)
  }

  /** Undefined after an error, which nsqd reports when its own writes meet it. */
  async run(): Promise<number | undefined> {
    const { startMs, ms } = (this.#writing ??= { startMs: performance.now(), ms: this.#write() })
    const result = await inTime(ms)
    return result === null ? undefined : (result ?? Math.max(since(startMs), STUCK_DISK_MS))
  }

  async #write(): Promise<number | null> {
    const startMs = performance.now()
    try {
      await using file = await open(this.#file, 'w')
      for (let i = 0; i < WRITES; i++) {
        if (i > 0) await sleep(PAUSE_MS)
        await file.write('x', 0)
        await file.datasync()
      }
      return Math.max(since(startMs) - (WRITES - 1) * PAUSE_MS, 0)
    } catch {
      return null
    } finally {
      await rm(this.#file, { force: true }).catch(() => undefined)
      this.#writing = undefined
    }
  }
}

/**
 * The leader stores a record before it sends it on, and acknowledges it with the faster follower. So
 * the leader is charged the time until then, and a follower the further time until it has it.
 *
 * A leader that is very slow answers neither the write nor the question who leads. Such silence is
 * charged to the last known leader, unless a broken link or server explains it.
 */
export async function testReplicas(
  access: Pick<NatsAccess, 'infoOf' | 'lastLeaderOf'>,
  stream: OwnStream,
  areLinksSound: Promise<boolean>,
): Promise<Diagnosis['replicas']> {
  const startMs = performance.now()
  const writeMs = await inTime(stream.write().then(() => since(startMs)))
  const ackedMs = performance.now()
  const caughtUp = new Map<string, number>()
  let tested: number | undefined
  for (;;) {
    const askedMs = since(ackedMs)
    const info = await inTime(access.infoOf(stream.name).catch(() => null))
    if (info === undefined && writeMs === undefined && (await areLinksSound)) {
      const name = access.lastLeaderOf(stream.name)
      if (name !== undefined) return [{ name, ms: STUCK_DISK_MS }]
    }
    const { leader, replicas = [] } = info?.cluster ?? {}
    if (!info || !leader) return []
    // A distant follower of a busy stream always lacks the newest records.
    const newer = info.state.last_seq - (tested ??= info.state.last_seq)
    for (const { name, current, lag = 0 } of replicas) {
      const hasRecord = current || (lag > 0 && lag <= newer)
      if (hasRecord && !caughtUp.has(name)) caughtUp.set(name, askedMs)
    }
    const isOver =
      replicas.every(({ name }) => caughtUp.has(name)) || since(ackedMs) >= STUCK_DISK_MS
    if (isOver) {
      const followers = replicas.map(({ name }) => ({
        name,
        ms: caughtUp.get(name) ?? STUCK_DISK_MS,
      }))
      // Without any follower, the leader could not have acknowledged it.
      const isAlone = replicas.length > 0 && caughtUp.size === 0
      return isAlone ? followers : [{ name: leader, ms: writeMs ?? STUCK_DISK_MS }, ...followers]
    }
    await sleep(POLL_MS)
  }
}
