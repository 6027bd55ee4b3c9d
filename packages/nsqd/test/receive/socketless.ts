// The routes for HTTP consumers without a server, for tests on a simulated clock.

import { EventEmitter } from 'node:events'
import type { IncomingMessage } from 'node:http'

import type { ResponseBody } from '@tsq/admin/responses'
import type { Broker } from '@tsq/broker'
import { HttpError, type HttpReply, HttpRequest, type Route, withDefaults } from '@tsq/daemon'

import { consumerRoutes } from '../../src/http/receive/receive-route.ts'
import { nsqdOptions, nsqdRules } from '../../src/options/options.ts'
import { HttpConsumers } from '../../src/receive/consumers.ts'
import type { ReceiveHost } from '../../src/receive/host.ts'

const OPTIONS = withDefaults(nsqdOptions, { ackAfter: 'write' }, nsqdRules)
/** Above the ids of a simulation's sessions. */
const FIRST_ID = 1_000_000

export type Received = ResponseBody<'ReceivedMessage'>
export type TokenResult = ResponseBody<'TokenResult'>

export interface Reply {
  readonly status: number
  readonly messages: readonly Received[]
  readonly results: readonly TokenResult[]
  readonly run_limit_ms?: number
  /** The code and the detail of an error. */
  readonly message?: string
  readonly detail?: string
  /** Tells nsqd that the response could not be written. */
  readonly onUnsent?: (() => void) | undefined
}

export interface Call {
  readonly response: Promise<Reply>
  /** Closes the connection. */
  hangUp(): void
}

export class Socketless {
  readonly consumers: HttpConsumers
  readonly #routes: readonly Route[]
  /** The listeners of the requests that have no response yet. */
  readonly #open = new Set<() => void>()

  constructor(broker: Broker, host: Partial<ReceiveHost> = {}) {
    let lastId = FIRST_ID
    this.consumers = new HttpConsumers({
      broker,
      options: OPTIONS,
      replication: undefined,
      address: () => 'nsqd:4151',
      nextSubscriberId: () => ++lastId,
      maxWaiting: () => Infinity,
      ...host,
    })
    this.#routes = consumerRoutes(this.consumers)
  }

  /** Closes the connections of the unanswered requests, as the exit of a process does. */
  closeConnections(): void {
    for (const onClosed of this.#open) onClosed()
    this.#open.clear()
  }

  post(path: string, fields: object, onClosed = (): void => {}, headers = {}): Call {
    const socket = Object.assign(new EventEmitter(), {
      remoteAddress: '10.0.0.1',
      remotePort: 1,
      readableEnded: false,
    })
    const raw = { method: 'POST', url: path, headers, socket } as unknown as IncomingMessage
    const request = new HttpRequest(raw, {}, Buffer.from(JSON.stringify(fields)))
    const response = this.#handle(path, request)
    const forget = (): void => void this.#open.delete(onClosed)
    this.#open.add(onClosed)
    response.then(forget, forget)
    return {
      response,
      hangUp: () => {
        socket.readableEnded = true
        socket.emit('end')
      },
    }
  }

  async #handle(path: string, request: HttpRequest): Promise<Reply> {
    const empty = { messages: [], results: [] }
    try {
      const route = this.#routes.find((one) => one.path === path)!
      const { status, body, onUnsent } = (await route.handle(request)) as HttpReply
      return { status, ...empty, ...(JSON.parse(body as string) as object), onUnsent }
    } catch (error) {
      if (!(error instanceof HttpError)) throw error
      return { status: error.status, ...empty, message: error.message, detail: error.detail ?? '' }
    }
  }
}

/** Each message as `body/attempts`. */
export const seenIn = ({ messages }: Pick<Reply, 'messages'>): string[] =>
  messages.map(({ body, attempts }) => `${body}/${attempts}`)
export const tokensIn = ({ messages }: Pick<Reply, 'messages'>): string[] =>
  messages.map(({ token }) => token)
export const outcomesIn = ({ results }: Pick<Reply, 'results'>): string[] =>
  results.map(({ outcome }) => outcome)
