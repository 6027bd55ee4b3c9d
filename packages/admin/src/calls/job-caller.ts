// Hot: gets the answer to a job call. That is one request to one node, unless the topic is on
// several nodes that do not replicate. See docs/dev/job-clients.md#one-call.

import {
  findCallOf,
  type JobCall,
  type JobChange,
  type JobReply,
  type JobUpdate,
  MAX_CALL_TIMEOUT_MS,
} from '@tsq/protocol'

import { plain, serversOf } from '../api/arguments.ts'
import { AdminError } from '../api/error.ts'
import { type Transport, TRANSPORT } from '../api/transport.ts'
import type { AdminOptions } from '../api/types.ts'
import { SourceError } from '../http/upstream-error.ts'
import { EachNode } from './each-node.ts'
import { errorOf, failureIn, failureOfRequest, isAnswer } from './failures.ts'
import { Following, type FollowOptions, type Watched } from './following.ts'
import { spansNodes } from './pages.ts'
import { SharedRequests } from './shared-requests.ts'
import type { Answer, AskOptions } from './types.ts'

const REQUEST_TIMEOUT_MS = 10_000
/** nsqd must reply this much earlier, so that the caller learns what it was waiting for. */
const REPLY_MARGIN_MS = 1_000
const MAX_TOPICS = 100_000
/** How long after an entry's silence a search does not wait for that node. That covers the pause before a retry. */
const SILENT_MS = 3_000

interface Connected {
  readonly transport: Transport
  readonly requests: SharedRequests
  readonly following: Following
  /** Set if one address was given. Its node is then the only one to ask. */
  readonly onlyNode: string | undefined
}

export class JobCaller {
  readonly #options: AdminOptions
  /** The fields that are added to a call, as JSON. */
  readonly #forAll: string
  readonly #forEachNode: string
  /**
   * For a topic, a node that is likely to answer for all nodes. This is only a hint: a node that
   * cannot do that says so, and changes nothing.
   */
  readonly #entries = new Map<string, string>()
  /** For a topic without an entry, the call that is asking each node. It never rejects. */
  readonly #searches = new Map<string, Promise<unknown>>()
  /** The topics whose last search has found no node that answers for all. */
  readonly #spread = new Set<string>()
  #connecting: Promise<Connected> | undefined
  #connected: Connected | undefined
  #discoveries = 0
  /** The last request that an entry has not answered. */
  #silence: { readonly error: SourceError; readonly untilMs: number } | undefined
  #isClosed = false

  constructor(options: AdminOptions) {
    const { requestTimeoutMs = REQUEST_TIMEOUT_MS } = plain(options)
    const timeoutMs = Math.max(requestTimeoutMs - REPLY_MARGIN_MS, Math.ceil(requestTimeoutMs / 2))
    this.#options = options
    this.#forAll = `,"timeout_ms":${Math.min(timeoutMs, MAX_CALL_TIMEOUT_MS)}`
    this.#forEachNode = `${this.#forAll},"each_node":true`
  }

  /** Names a node to ask first, which spares the topic's next call a discovery. */
  suggest(topic: string, node: string): void {
    if (this.#entries.size >= MAX_TOPICS) this.#entries.clear()
    this.#entries.set(topic, node)
    this.#spread.delete(topic)
  }

  /**
   * Makes one attempt. A call that has failed may be repeated with the same token.
   *
   * @param call without `timeout_ms` and `each_node`. A change must have a token, because a request
   *   is sent again if its connection turns out to be closed.
   * @throws {AdminError} if nsqd refuses the call or cannot tell.
   */
  async ask(call: JobCall, options?: AskOptions): Promise<Answer> {
    if (this.#isClosed) throw new AdminError('CLOSED', 'the connection is closed')
    const connected = this.#connected ?? (await this.#connect())
    const { requests, onlyNode } = connected
    // Let one of many simultaneous calls find the entry, since each search asks every node.
    const search = this.#searches.get(call.topic)
    if (search !== undefined) await search
    const node = onlyNode ?? (spansNodes(call) ? undefined : this.#entries.get(call.topic))
    if (node === undefined) return this.#askEach(connected, call, options)
    let reply: JobReply
    try {
      reply = await requests.send(node, call, onlyNode ? this.#forEachNode : this.#forAll)
    } catch (error) {
      this.#forgetEntry(call.topic, error)
      const failure = failureOfRequest(error)
      if (onlyNode !== undefined || failure.isUnsent !== true) throw errorOf([failure])
      return this.#askEach(connected, call, options)
    }
    if (isAnswer(reply)) return Object.assign(reply, { node })
    this.#entries.delete(call.topic)
    if (onlyNode === undefined && reply.outcome === 'unknown' && reply.scope === 'node')
      return this.#askEach(connected, call, options)
    throw errorOf([failureIn(node, reply)])
  }

  /**
   * Makes one attempt to follow a job to its end, and resolves to the last update.
   *
   * @param watch without `each_node`.
   * @throws {AdminError} if nsqd refuses the watch or cannot tell, or else the signal's reason.
   */
  async follow(watch: Watched, options: FollowOptions): Promise<JobChange> {
    if (this.#isClosed) throw new AdminError('CLOSED', 'the connection is closed')
    const { following, onlyNode } = this.#connected ?? (await this.#connect())
    const { topic } = watch
    const entry = onlyNode ?? this.#entries.get(topic)
    const node = entry ?? (await this.ask(findCallOf(watch))).node!
    const isAlone = onlyNode !== undefined || entry === undefined
    let update: JobUpdate
    try {
      update = await following.lastUpdate(node, { ...watch, each_node: isAlone }, options)
    } catch (error) {
      options.signal.throwIfAborted()
      this.#forgetEntry(topic, error)
      throw errorOf([failureOfRequest(error)])
    }
    if (update.outcome !== 'unknown' && update.outcome !== 'refused') return update
    this.#entries.delete(topic)
    throw errorOf([failureIn(node, update)])
  }

  close(): void {
    this.#isClosed = true
    this.#connecting?.then(({ transport }) => transport.close()).catch(() => undefined)
  }

  #forgetEntry(topic: string, error: unknown): void {
    this.#entries.delete(topic)
    if (error instanceof SourceError && (error.isSilent || error.isTimeout))
      this.#silence = { error, untilMs: performance.now() + SILENT_MS }
  }

  #askEach(
    { transport, requests }: Connected,
    call: JobCall,
    options: AskOptions = {},
  ): Promise<Answer> {
    const send = (node: string, one: JobCall): Promise<JobReply> =>
      requests.send(node, one, this.#forEachNode)
    const silence = this.#silence
    const known = silence && performance.now() < silence.untilMs ? silence.error : undefined
    const discover: Transport['discover'] = (topic) => transport.discover(topic, known)
    const each = new EachNode(
      known ? { ...transport, discover } : transport,
      send,
      call.topic,
      this.#discoveries++,
    )
    const { topic } = call
    const search = each.answer(call, options).then((answer) => {
      if (each.entry !== undefined) this.suggest(topic, each.entry)
      else this.#noteSpread(topic)
      return answer
    })
    if (!this.#spread.has(topic) && !this.#searches.has(topic)) {
      const end = (): boolean => this.#searches.delete(topic)
      this.#searches.set(topic, search.then(end, end))
    }
    return search
  }

  #noteSpread(topic: string): void {
    if (this.#spread.size >= MAX_TOPICS) this.#spread.clear()
    this.#spread.add(topic)
  }

  #connect(): Promise<Connected> {
    return (this.#connecting ??= this.#open().catch((error: unknown) => {
      this.#connecting = undefined
      throw error
    }))
  }

  async #open(): Promise<Connected> {
    const options = this.#options
    const servers = serversOf(options)
    const given = (options as { readonly [TRANSPORT]?: Transport })[TRANSPORT]
    const transport = given ?? (await (await import('../api/connect.ts')).connect(servers, options))
    const nodes = servers && ('request' in servers ? [servers.address] : servers.nsqds)
    const onlyNode = nodes?.length === 1 ? nodes[0] : undefined
    const requests = new SharedRequests(transport)
    return (this.#connected = {
      transport,
      requests,
      following: new Following(transport),
      onlyNode,
    })
  }
}
