import { CALLS_PATH, type JobReply } from '@tsq/protocol'

import { SourceError } from '../../http/upstream-error.ts'
import { readAs } from '../../responses/fields.ts'
import { SCOPE } from '../../responses/scope.ts'
import type { Json } from '../../shapes.ts'
import { AdminError } from '../error.ts'
import type { AdminRequest, Discovered, Transport } from '../transport.ts'

/** With these, a node has changed nothing. The last two come from a node that lacks a parameter or route, as during an upgrade. */
const DECLINED = new Set(['INCOMPLETE', 'UNSUPPORTED_ARG', 'NOT_FOUND'])
const NO_NODES = { ok: true, nodes: [], failed: [], absent: [], warnings: [] }

/** The node cannot answer for the cluster now, and the operation can safely begin again without it. */
export class Declined extends Error {
  override readonly name = 'Declined'
}

export interface Entry {
  readonly address: string
  /** Its response to `/info`. */
  readonly info: Json
  /** Whether other nodes can be asked if this one does not respond. */
  readonly hasAlternatives: boolean
  /** Called if a later operation had better ask another node. */
  onFailure(): void
}

/** For one operation, shows a replicated cluster as a single node that has every topic. */
export class ClusterTransport implements Transport {
  readonly lookupds = []
  readonly scope = 'cluster'
  readonly gaps: string[] = []
  readonly requestTimeoutMs: number | undefined
  readonly #transport: Transport
  readonly #entry: Entry
  #mayHaveChanged = false

  constructor(transport: Transport, entry: Entry) {
    this.requestTimeoutMs = transport.requestTimeoutMs
    this.#transport = transport
    this.#entry = entry
  }

  discover(): Promise<Discovered> {
    const addresses = [this.#entry.address]
    return Promise.resolve({ addresses, failed: [], warnings: [], hasReplication: true })
  }

  /** @throws {Declined}, {SourceError}, or {AdminError} `TOPIC_NOT_FOUND` */
  async request(_node: string, request: AdminRequest): Promise<Json> {
    if (request.path === '/info') return this.#entry.info
    if (request.path === CALLS_PATH) return this.#call(request)
    // This concerns discovery, which any node reaches, and takes no `cluster`.
    if (request.path.endsWith('/unregister'))
      return this.#transport.request(this.#entry.address, request)
    // By this id, nsqd would know that every node gets the request, and would ask no other.
    const given = request.params
    const params: Record<string, string> = {}
    for (const name in given) if (name !== 'request_id') params[name] = given[name]!
    params['cluster'] = 'true'
    const isRead = request.method === 'GET' || given['dry_run'] === 'true'
    const json = await this.#transport
      .request(this.#entry.address, { ...request, params })
      .catch((error: unknown) => {
        if (!(error instanceof SourceError)) throw error
        if (error.serverCode === 'TOPIC_NOT_FOUND')
          throw new AdminError('TOPIC_NOT_FOUND', `no nsqd has topic ${given['topic']}`, NO_NODES)
        throw this.#isDeclined(error, isRead || 'token' in given) ? new Declined() : error
      })
    const { scope, missing = [] } = readAs(SCOPE, json)
    if (isRead && scope !== 'cluster' && !this.#mayHaveChanged) throw new Declined()
    this.#mayHaveChanged ||= !isRead
    this.gaps.push(...missing)
    return json
  }

  /** A job call covers the cluster without a parameter, and its token makes it safe to repeat. */
  async #call(request: AdminRequest): Promise<Json> {
    const json = await this.#transport
      .request(this.#entry.address, request)
      .catch((error: unknown) => {
        throw error instanceof SourceError && this.#isDeclined(error, true) ? new Declined() : error
      })
    const reply = (json['replies'] as readonly (JobReply | null)[] | undefined)?.[0]
    if (reply?.outcome !== 'unknown') return json
    this.#entry.onFailure()
    if (reply.may_have_changed) return json
    throw new Declined()
  }

  #isDeclined({ status, serverCode = '', isUnsent }: SourceError, isRepeatable: boolean): boolean {
    if (status === 0 || status >= 500) this.#entry.onFailure()
    if (this.#mayHaveChanged) return false
    if (DECLINED.has(serverCode)) return true
    const isUnfit = status === 0 || serverCode === 'NOT_REPLICATED'
    return this.#entry.hasAlternatives && isUnfit && (isRepeatable || isUnsent)
  }

  close(): void {}
}
