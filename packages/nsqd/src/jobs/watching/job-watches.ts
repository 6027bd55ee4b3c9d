// Answers `POST /watch`: finds each job once, and then follows it on the node that has it.
// See docs/dev/results.md#watching.

import {
  type ChannelName,
  isPendingState,
  type JobUpdate,
  findCallOf,
  type JobWatch,
  type WatchRequest,
  type WatchResponse,
} from '@tsq/protocol'

import { adviceFor, type Grant } from '../../auth/grant.ts'
import { andThen } from '../eventually.ts'
import type { JobHost } from '../host.ts'
import type { JobCalls } from '../job-calls.ts'
import { isAnswer, type NodeReply, refused } from '../node-call.ts'
import { parseWatch } from '../parse.ts'
import { FollowedJob } from './followed-job.ts'
import { PeerWatches } from './peer-watches.ts'
import { endOf } from './updates.ts'
import type { CheckedWatch, NodeWatch, StartWatch, Tell } from './watcher.ts'
import { nodeOfWatcher, type OnSenderGone, type Watchers } from './watchers.ts'

/** How long the search for a job may take before its caller is told why. */
const FIND_MS = 9_000

export interface WatchHost extends JobHost {
  readonly watchers: Watchers
  /** Absent in an embedded broker. */
  readonly addresses?: { readonly http: string }
}

export class JobWatches {
  readonly #host: WatchHost
  readonly #calls: JobCalls
  readonly #peers: PeerWatches | undefined

  /** Also begins to answer the other nodes. */
  constructor(host: WatchHost, calls: JobCalls) {
    this.#host = host
    this.#calls = calls
    this.#peers = host.replication && new PeerWatches(host.replication, (one) => this.#serve(one))
  }

  /**
   * @param request its watches are unchecked, except for their keys.
   * @param grant undefined if everyone may do everything.
   * @throws {CallError}
   */
  answer(
    request: WatchRequest<{ readonly key: number }>,
    grant: Grant | undefined,
    onSenderGone?: OnSenderGone,
  ): Promise<WatchResponse> {
    const checked = { ...request, watch: request.watch?.map((one) => checkedWatch(one, grant)) }
    const peers = this.#peers
    const node = nodeOfWatcher(request.watcher ?? '')
    if (peers === undefined || node === '' || node === peers.ownId)
      return this.#serve(checked, onSenderGone)
    return peers.forward(node, checked)
  }

  #serve(request: WatchRequest<CheckedWatch>, onSenderGone?: OnSenderGone): Promise<WatchResponse> {
    return this.#host.watchers.serve(request, this.#peers?.ownId ?? '', this.#start, onSenderGone)
  }

  readonly #start: StartWatch = (watch, tell) => {
    if ('id' in watch) return this.#findAndFollow(watch, tell)
    if (!('refusal' in watch)) return this.#followHere(watch, tell)
    tell(watch.refusal)
    return () => {}
  }

  #followHere(watch: NodeWatch, tell: Tell): () => void {
    const followed = new FollowedJob(this.#host, watch, tell)
    return () => followed.close()
  }

  #findAndFollow(watch: JobWatch, tell: Tell): () => void {
    const find = { ...findCallOf(watch), each_node: watch.each_node === true, timeout_ms: FIND_MS }
    let stop: (() => void) | undefined
    let isStopped = false
    void andThen(this.#calls.answer([find]), ([reply]) => {
      // A call that is alone in its request is never told to come again.
      if (!isStopped) stop = this.#follow(watch, reply as NodeReply, tell)
    })
    return () => {
      isStopped = true
      stop?.()
    }
  }

  #follow(watch: JobWatch, found: NodeReply, tell: Tell): (() => void) | undefined {
    const { broker, addresses } = this.#host
    const { topic, channel, id } = watch
    if (!isAnswer(found) || found.job === undefined) {
      const settings = broker.find(topic)?.channels.get(channel as ChannelName)?.settings
      tell(isAnswer(found) ? endOf(watch, settings?.keepResults ?? true) : found)
      return undefined
    }
    const { node, state, message_id: messageId } = found.job
    if (watch.identify === true && watch.for === 'result' && isPendingState(state))
      tell({ outcome: 'changed', job: { id, message_id: messageId, state } })
    const onNode = { topic, channel, for: watch.for, message_id: messageId }
    const tellWithId = (update: JobUpdate): void =>
      tell('job' in update && update.job ? { ...update, job: { ...update.job, id, node } } : update)
    return node === undefined || node === addresses?.http
      ? this.#followHere(onNode, tellWithId)
      : this.#peers!.follow(node, onNode, tellWithId)
  }
}

/** A watch shows a job's result and errors, so it needs the permission to read the job's data. */
function checkedWatch(given: { readonly key: number }, grant: Grant | undefined): CheckedWatch {
  const { key } = given
  const watch = parseWatch(given)
  if (typeof watch === 'string') return { key, refusal: refused(400, 'INVALID_CALL', watch) }
  const { topic, channel } = watch
  if (grant?.allows('subscribe', topic, channel) !== false) return watch
  return { key, refusal: refused(403, 'UNAUTHORIZED', adviceFor('subscribe', topic, channel)) }
}
