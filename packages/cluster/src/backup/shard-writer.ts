import { versionText } from '@tsq/daemon'

import { MANDATE_MS } from '../detection/times.ts'
import { within } from '../partitions/deadline.ts'
import { TAKE } from '../partitions/peers/messages.ts'
import type { Status } from '../partitions/peers/status.ts'
import { RELEASE_GRACE_MS } from '../partitions/shards/times.ts'
import * as json from '../json-codec.ts'
import {
  ENTRY,
  type EntryKind,
  RECORD_HEADER_BYTES,
  RecordBuffer,
} from '../replication/record/record.ts'
import { pause } from '../replication/retry.ts'
import { type Claim, claimStream } from '../replication/term/claim.ts'
import {
  encodeOwnerRecord,
  FORMAT,
  NO_INHERITED_STATE,
  type OwnerRecord,
} from '../replication/record/owner-record.ts'
import { lastOwnerOf } from '../replication/term/owners.ts'
import { type ClusterContext, NEVER_ABORTED, persistently, STALL_MS } from './context.ts'
import { BackupError } from './envelope.ts'
import type { RunningNodes } from './running-nodes.ts'
import { type History, historyAfter } from '../replication/record/history.ts'

/** Nodes claim a shard after six seconds without a record. */
const HEARTBEAT_MS = 1_000
/** For a leader's last checkpoint, once its handlers have finished. */
const CHECKPOINT_MS = 10_000
const TAKE_MS = 3_000

const OWNER: OwnerRecord = {
  ...NO_INHERITED_STATE,
  key: '',
  nodeId: -1,
  node: 'tsq restore',
  tcp: '',
  http: '',
  version: versionText('nsqd'),
  format: FORMAT,
}

interface Taken {
  readonly claim: Claim
  readonly key: string
  readonly history: History
  /** The node that led the shard. */
  readonly former: Status | undefined
  /** Until when that node may still deliver. */
  readonly mandateEndMs: number
}

/**
 * One term of a restore as the owner of a shard. It is fenced like a node's, so if the restore stalls or dies, a node takes the shard
 * back. Nothing is published to the shard or delivered from it meanwhile.
 */
export class ShardWriter {
  readonly #context: ClusterContext
  readonly #nodes: RunningNodes
  readonly #taken: Taken
  readonly #record: RecordBuffer
  /** The last write. They run one after the other, and all fail once one has. */
  #writing: Promise<void> = Promise.resolve()
  #cancelHeartbeat: () => void = () => undefined
  #isEnding = false

  /** Asks the leader to release the shard, and fences it if it does not. @throws {BackupError} */
  static async claim(
    context: ClusterContext,
    nodes: RunningNodes,
    shard: number,
  ): Promise<ShardWriter> {
    const stopping = new AbortController()
    try {
      const taken = await persistently(context, `claim shard ${shard}`, () =>
        takeOver(context, nodes, shard, stopping.signal),
      )
      return new ShardWriter(context, nodes, taken)
    } finally {
      stopping.abort()
    }
  }

  private constructor(context: ClusterContext, nodes: RunningNodes, taken: Taken) {
    this.#context = context
    this.#nodes = nodes
    this.#taken = taken
    this.#record = new RecordBuffer(context.maxRecordBytes)
    this.#scheduleHeartbeat()
  }

  get term(): number {
    return this.#taken.claim.term.number
  }

  /** Adds an entry of any size, and writes the records that it fills. @throws {StreamLost}, or without a response. */
  async add(kind: EntryKind, topic: number, body: Uint8Array): Promise<void> {
    const record = this.#record
    for (let at = 0; ;) {
      if (record.room <= 0) await this.flush()
      const end = Math.min(body.length, at + record.room)
      record.add(kind, topic, [body.subarray(at, end)], end < body.length)
      if (end === body.length) return
      at = end
    }
  }

  /** Resolves once everything added is acknowledged. @throws {StreamLost}, or without a response. */
  async flush(): Promise<void> {
    await this.#write(this.#record)
    this.#record.clear()
  }

  /** Ends the term, so that a node can claim the shard at once. Entries that were not flushed are dropped. */
  async release(): Promise<void> {
    const { clock } = this.#context
    const { claim, key, history, former, mandateEndMs } = this.#taken
    try {
      // The next leader waits for no mandate after a release.
      if (clock.now() < mandateEndMs) await pause(clock, mandateEndMs - clock.now(), NEVER_ABORTED)
      this.#isEnding = true
      this.#record.clear()
      this.#record.add(
        ENTRY.stopped,
        0,
        [encodeOwnerRecord({ ...OWNER, history, waitMs: 0 })],
        false,
      )
      await this.flush()
    } finally {
      this.#cancelHeartbeat()
      claim.appender.close()
    }
    if (former === undefined) return
    const writer = Buffer.from(claim.term.writer).toString('hex')
    const take = json.toBytes(TAKE, {
      key,
      last: claim.appender.last,
      term: this.term,
      writer,
      history,
    })
    await this.#nodes.hint(former, 'take', Number(claim.streamName), take, TAKE_MS)
  }

  #write(record: RecordBuffer): Promise<void> {
    const { appender, term } = this.#taken.claim
    const { clock } = this.#context
    const write = async (): Promise<void> => {
      this.#cancelHeartbeat()
      await within(clock, STALL_MS, appender.write(record.finish(term.number, term.writer)))
      this.#scheduleHeartbeat()
    }
    return (this.#writing = this.#writing.then(write))
  }

  #scheduleHeartbeat(): void {
    if (this.#isEnding) return
    this.#cancelHeartbeat = this.#context.clock.after(HEARTBEAT_MS, () => {
      // The next write reports a failure.
      if (!this.#isEnding) this.#write(new RecordBuffer(RECORD_HEADER_BYTES)).catch(() => undefined)
    })
  }
}

/** One attempt. @throws if it should be repeated. */
async function takeOver(
  context: ClusterContext,
  nodes: RunningNodes,
  shard: number,
  signal: AbortSignal,
): Promise<Taken> {
  const { clock, transport } = context
  const streamName = String(shard)
  const before = await lastOwnerOf(transport.shards, streamName)
  const former = nodes.leaderOf(shard, typeof before === 'string' ? -1 : before.term)
  if (former !== undefined) {
    await nodes.hint(former, 'release', shard, Buffer.alloc(0), RELEASE_GRACE_MS + CHECKPOINT_MS)
  }
  // The end first: an owner that comes after it makes the claim fail, and one before it is seen.
  const view = (await transport.shards.list()).find((one) => one.streamName === streamName)
  if (view === undefined)
    throw new BackupError(`the stream of shard ${shard} was deleted meanwhile`)
  if (!view.hasLeader) throw new Error('its stream has no leader')
  const found = await lastOwnerOf(transport.shards, streamName)
  if (found === 'damaged') throw new Error('its latest leader record is damaged')
  const owner = found === 'none' ? undefined : found
  if (owner === undefined && view.last > 0) throw new Error('its stream has no leader record')
  const request = { streamName, last: view.last, term: (owner?.term ?? 0) + 1 }
  const history = historyAfter({
    last: view.last,
    writer: owner?.writer,
    history: owner?.ownerRecord.history,
  })
  const claim = await claimStream(
    { replicaStreams: transport.shards, clock },
    request,
    { ...OWNER, history },
    signal,
  )
  if (claim === undefined) throw new Error('its leader does not release it')
  const isFree = owner === undefined || owner.ownerRecord.waitMs !== undefined
  return {
    claim,
    key: view.key,
    history,
    former,
    mandateEndMs: isFree ? 0 : clock.now() + MANDATE_MS,
  }
}
