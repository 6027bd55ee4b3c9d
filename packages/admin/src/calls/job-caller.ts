// Hot: gets the answer to a job call, with one request to one node. See docs/dev/job-clients.md#one-call.

import type { JobCall, JobChange, JobReply, JobUpdate } from '@tsq/protocol'

import { plain, serversOf } from '../api/arguments.ts'
import { AdminError } from '../api/error.ts'
import { type Transport, TRANSPORT } from '../api/transport.ts'
import type { AdminOptions } from '../api/types.ts'
import { SourceError } from '../http/upstream-error.ts'
import { type CallFields, callFieldsFor } from './call-fields.ts'
import { findEntry } from './entry.ts'
import { errorOf, failureIn, failureOfRequest, isAnswer } from './failures.ts'
import { Following, type FollowOptions, type Watched } from './following.ts'
import { SharedRequests } from './shared-requests.ts'
import type { Answer } from './types.ts'

const REQUEST_TIMEOUT_MS = 10_000
const MAX_TOPICS = 100_000
/** How long after an entry's silence a discovery does not wait for that node. That covers the pause before a retry. */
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
  readonly #fields: CallFields
  /** For a topic, the node to ask. It is forgotten when it fails or cannot answer. */
  readonly #entries = new Map<string, string>()
  /** For a topic without an entry, the discovery that its calls wait for. */
  readonly #finding = new Map<string, Promise<string>>()
  #connecting: Promise<Connected> | undefined
  #connected: Connected | undefined
  #discoveries = 0
  /** The last request that an entry has not answered. */
  #silence: { readonly error: SourceError; readonly untilMs: number } | undefined
  #isClosed = false

  constructor(options: AdminOptions) {
    const { requestTimeoutMs = REQUEST_TIMEOUT_MS } = plain(options)
    this.#options = options
    this.#fields = callFieldsFor(requestTimeoutMs)
  }

  /** Names the node to ask, which spares the topic's next call a discovery. */
  suggest(topic: string, node: string): void {
    if (this.#entries.size >= MAX_TOPICS) this.#entries.clear()
    this.#entries.set(topic, node)
  }

  /**
   * Makes one attempt. A call that has failed may be repeated with the same token.
   *
   * @param call without `timeout_ms` and `each_node`. A change must have a token, because a request
   *   is sent again if its connection turns out to be closed.
   * @throws {AdminError} if nsqd refuses the call or cannot tell.
   */
  async ask(call: JobCall): Promise<Answer> {
    if (this.#isClosed) throw new AdminError('CLOSED', 'the connection is closed')
    const { transport, requests, onlyNode } = this.#connected ?? (await this.#connect())
    const { topic } = call
    const node = onlyNode ?? this.#entries.get(topic) ?? (await this.#findEntry(transport, topic))
    let reply: JobReply
    try {
      reply = await requests.send(node, call, onlyNode ? this.#fields.forNode : this.#fields.forAll)
    } catch (error) {
      this.#forgetEntry(topic, error)
      throw errorOf([failureOfRequest(error)])
    }
    if (isAnswer(reply)) return Object.assign(reply, { node })
    this.#entries.delete(topic)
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
    const { transport, following, onlyNode } = this.#connected ?? (await this.#connect())
    const { topic } = watch
    const node = onlyNode ?? this.#entries.get(topic) ?? (await this.#findEntry(transport, topic))
    let update: JobUpdate
    try {
      update = await following.lastUpdate(
        node,
        { ...watch, each_node: onlyNode !== undefined },
        options,
      )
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

  #findEntry(transport: Transport, topic: string): Promise<string> {
    return this.#finding.getOrInsertComputed(topic, () =>
      this.#discover(transport, topic).finally(() => this.#finding.delete(topic)),
    )
  }

  async #discover(transport: Transport, topic: string): Promise<string> {
    const silence = this.#silence
    const known = silence && performance.now() < silence.untilMs ? silence.error : undefined
    const discover: Transport['discover'] = (one) => transport.discover(one, known)
    const node = await findEntry({ ...transport, discover }, topic, this.#discoveries++)
    this.suggest(topic, node)
    return node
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
