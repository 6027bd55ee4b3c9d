// Makes a call for one message a single request, while there is only one nsqd and it does not replicate.
//
// Node by node, a call first asks `/stats` whether the node has the topic, and `/info` whether it has
// peers. Here both answers are assumed from earlier calls, and the request itself proves them: nsqd
// refuses it if the topic is missing, or, because of `if_standalone`, if it has begun to replicate.
// The call then begins again the long way, which also renews what is remembered.
// See docs/dev/calls-across-nodes.md#one-request-for-one-job.

import { SourceError } from '../../http/upstream-error.ts'
import { merged } from '../../merged.ts'
import { readAs } from '../../responses/fields.ts'
import { CANCELLED, MESSAGE_STATUS, PROMOTED } from '../../responses/messages.ts'
import { INFO } from '../../responses/nodes.ts'
import { isPending, wasWaiting } from '../../search/index.ts'
import type { Json } from '../../shapes.ts'
import type { AdminRequest, Discovered, Reach, Transport } from '../transport.ts'
import { Declined } from './cluster-transport.ts'

interface Standalone {
  readonly address: string
  /** Its response to `/info`, once a call has asked for that and found no peers. */
  info?: Json | undefined
}

/** For each route of a search, whether a response holds whatever other nodes have. If not, nothing was changed. */
const IS_DECISIVE: Readonly<Record<string, (json: Json) => boolean>> = {
  '/message': (json) => isPending(readAs(MESSAGE_STATUS, json)),
  '/message/cancel': (json) => wasWaiting(readAs(CANCELLED, json)),
  '/message/promote': (json) => readAs(PROMOTED, json).promoted.length > 0,
}

export class StandaloneAccess {
  /** For all other calls. It notes what their requests show. */
  readonly transport: Transport
  readonly #inner: Transport
  readonly #listsOnly: (address: string) => Promise<boolean>
  #known: Standalone | undefined

  /** @param listsOnly asks every nsqlookupd whether it lists this node and no other. */
  constructor(inner: Transport, listsOnly: (address: string) => Promise<boolean>) {
    this.#inner = inner
    this.#listsOnly = listsOnly
    this.transport = {
      ...inner,
      discover: async (topic) => this.#noteNodes(await inner.discover(topic)),
      request: (address, request) => {
        const response = inner.request(address, request)
        if (request.path !== '/info') return response
        return response.then((json) => this.#noteInfo(address, json))
      },
    }
  }

  /** Undefined if the call must go the long way. It has then changed nothing. */
  async run<R>(
    { oneRequest }: Reach,
    work: (transport: Transport) => Promise<R>,
  ): Promise<R | undefined> {
    const known = this.#known
    if (oneRequest === undefined || known?.info === undefined) return undefined
    const { address, info } = known
    // Only a full discovery shows whether nsqlookupd's list can be trusted to lack no node.
    const needsDecision = this.#inner.lookupds.length > 0
    if (needsDecision && (oneRequest !== 'search' || !(await this.#listsOnly(address))))
      return undefined
    const fleet = { asked: [address], replicated: [], failed: [], members: [] }
    try {
      return await work({
        ...this.#inner,
        scope: 'standalone',
        discover: () => Promise.resolve({ addresses: [address], failed: [], warnings: [], fleet }),
        request: (_node, request) =>
          request.path === '/info'
            ? Promise.resolve(info)
            : this.#send(address, request, needsDecision),
      })
    } catch (error) {
      if (error instanceof Declined) return undefined
      throw error
    }
  }

  /** @throws {Declined}, {SourceError} */
  async #send(address: string, request: AdminRequest, needsDecision: boolean): Promise<Json> {
    const params = merged(request.params, { if_standalone: 'true' })
    let json: Json
    try {
      json = await this.#inner.request(address, merged(request, { params }))
    } catch (error) {
      if (!(error instanceof SourceError)) throw error
      const isAnswer = error.serverCode === 'MESSAGE_NOT_FOUND' && !needsDecision
      throw !isAnswer && canBeginAgain(request, error) ? new Declined() : error
    }
    if (needsDecision && !IS_DECISIVE[request.path]!(json)) throw new Declined()
    return json
  }

  #noteNodes(discovered: Discovered): Discovered {
    const { asked, replicated, failed } = discovered.fleet!
    const isAlone = asked.length === 1 && replicated.length === 0 && failed.length === 0
    if (!isAlone) this.#known = undefined
    else if (this.#known?.address !== asked[0]) this.#known = { address: asked[0]! }
    return discovered
  }

  #noteInfo(address: string, json: Json): Json {
    if (this.#known?.address !== address) return json
    const { features, peers } = readAs(INFO, json)
    this.#known.info = peers === undefined && features.includes('if_standalone') ? json : undefined
    return json
  }
}

/** Whether a failed request has changed nothing. After a timeout, asking again would double the wait. */
function canBeginAgain({ method }: AdminRequest, error: SourceError): boolean {
  const isRefused = error.status >= 400 && error.status < 500
  return isRefused || (!error.isTimeout && (method === 'GET' || error.isUnsent))
}
