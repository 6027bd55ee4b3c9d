// Checks what clients send before Faye sees it, and limits what each of them can hold.

import { isObject } from '@tsq/protocol'

import { FeedError } from '../feed-error.ts'
import { authenticate, type Secrets } from '../http/access.ts'
import type { Adapter, Message } from './faye.ts'
import {
  MAX_SUBSCRIPTIONS,
  parseChannel,
  privateChannel,
  publicChannel,
  type Subscription,
  type Subscriptions,
} from './subscriptions.ts'

const TRANSPORTS = ['websocket', 'long-polling', 'cross-origin-long-polling', 'callback-polling']
/** Messages queued for a client between two polls. With more it is disconnected, and Faye's client starts again. */
const MAX_QUEUED = 1_000
const MAX_MESSAGES_PER_REQUEST = 200

interface RealtimeSession {
  readonly channels: Set<string>
  /** Undefined while the client is connected. */
  queued: number | undefined
}

export class Sessions {
  readonly #adapter: Adapter
  readonly #subscriptions: Subscriptions
  readonly #secrets: Secrets
  readonly #maxClients: number
  readonly #sessions = new Map<string, RealtimeSession>()

  constructor(
    adapter: Adapter,
    subscriptions: Subscriptions,
    secrets: Secrets,
    maxClients: number,
  ) {
    this.#adapter = adapter
    this.#subscriptions = subscriptions
    this.#secrets = secrets
    this.#maxClients = maxClients
    adapter._parseJSON = parseMessages
    adapter.addExtension({
      incoming: (message, request, next) => {
        if (request === null) next(message)
        else if (message['channel'] === '/meta/subscribe') void this.#subscribe(message, next)
        else next(this.#checked(message))
      },
      outgoing: (message, _request, next) => next(withPublicChannels(message)),
    })
    adapter.on('handshake', (id) => this.#sessions.set(id, { channels: new Set(), queued: 0 }))
    adapter.on('disconnect', (id) => this.#sessions.delete(id))
    adapter.on('unsubscribe', (id, channel) => {
      this.#sessions.get(id)?.channels.delete(channel)
      subscriptions.delete(channel)
    })
    adapter.on('connection:open', (id) => this.#setQueued(id, undefined))
    adapter.on('connection:close', (id) => this.#setQueued(id, 0))
  }

  get size(): number {
    return this.#sessions.size
  }

  send({ clientId, channel }: Subscription, data: object): void {
    const session = this.#sessions.get(clientId)
    const isFull = session?.queued !== undefined && ++session.queued > MAX_QUEUED
    const message = isFull
      ? { channel: '/meta/disconnect', clientId }
      : { channel: privateChannel(channel, clientId), data }
    this.#adapter._server.process(message, null, () => {})
  }

  #setQueued(clientId: string, queued: number | undefined): void {
    const session = this.#sessions.get(clientId)
    if (session !== undefined) session.queued = queued
  }

  #checked(message: Message): Message {
    const { channel, clientId, subscription } = message
    switch (channel) {
      case '/meta/handshake':
        return this.size < this.#maxClients
          ? message
          : { ...message, error: `503::Too many clients - the limit is ${this.#maxClients}` }
      case '/meta/connect':
      case '/meta/disconnect':
        return message
      case '/meta/unsubscribe': {
        const parsed = parseChannel(subscription)
        if (parsed === undefined) return { ...message, error: '405::Invalid channel' }
        return { ...message, subscription: privateChannel(parsed.channel, String(clientId)) }
      }
      default:
        return { ...message, data: null, error: '403::Clients cannot publish' }
    }
  }

  /** Registers the subscription and passes it on in the same turn, so that the session cannot end in between. */
  async #subscribe(message: Message, next: (message: Message) => void): Promise<void> {
    const fail = (error: string): void => next({ ...message, error })
    const parsed = parseChannel(message['subscription'])
    if (parsed === undefined) return fail('405::Invalid channel')
    const { api_key: key, signature } = isObject(message['ext']) ? message['ext'] : ({} as Message)
    const claims = await authenticate(this.#secrets, textOf(key), textOf(signature)).catch(
      (error: unknown) => (error instanceof FeedError ? error.message : 'invalid token'),
    )
    // Bayeux allows few characters in an error.
    if (typeof claims === 'string') return fail(`401::${claims.replaceAll(/[^\w ]/g, '')}`)
    const clientId = textOf(message['clientId'])
    const subscription = { ...parsed, clientId, claims }
    if (!this.#subscriptions.isAllowed(subscription))
      return fail('403::The token has no permission to read this feed')
    const channel = privateChannel(parsed.channel, clientId)
    const channels = this.#sessions.get(clientId)?.channels
    if (channels === undefined) return fail('401::Unknown client')
    if (channels.size >= MAX_SUBSCRIPTIONS && !channels.has(channel)) {
      return fail(`403::Too many subscriptions - the limit is ${MAX_SUBSCRIPTIONS}`)
    }
    channels.add(channel)
    this.#subscriptions.add(subscription)
    return next({ ...message, subscription: channel })
  }
}

function textOf(value: unknown): string {
  return typeof value === 'string' ? value : ''
}

/** Keeps only the fields that Bayeux defines, with their types. Faye assumes those types, and would throw. */
export function parseMessages(text: string): Message[] {
  let given: unknown[]
  try {
    given = [JSON.parse(text)].flat()
  } catch {
    given = [undefined]
  }
  if (given.length > MAX_MESSAGES_PER_REQUEST) given = [undefined]
  return given.map((one) => {
    if (!isObject(one)) return { channel: '/invalid' }
    const names = ['channel', 'id', 'clientId', 'version', 'connectionType', 'subscription']
    const strings = names
      .filter((name) => typeof one[name] === 'string')
      .map((name) => [name, one[name]])
    const { supportedConnectionTypes: types, advice, ext, id } = one
    return {
      channel: '/invalid',
      ...(typeof id === 'number' && { id }),
      ...(Object.fromEntries(strings) as Message),
      ...(Array.isArray(types) && { supportedConnectionTypes: types.map(textOf) }),
      // A client may ask for an immediate response, but not for a longer wait.
      ...(isObject(advice) && advice['timeout'] === 0 && { advice: { timeout: 0 } }),
      ext,
    }
  })
}

function withPublicChannels(message: Message): Message {
  const { channel, subscription, supportedConnectionTypes: types } = message
  return {
    ...message,
    channel: publicChannel(textOf(channel)),
    ...(typeof subscription === 'string' && { subscription: publicChannel(subscription) }),
    ...(types !== undefined && { supportedConnectionTypes: TRANSPORTS }),
  }
}
