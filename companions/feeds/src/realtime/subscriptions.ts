// Who is subscribed to what.
//
// A channel is `/site-<app>-feed-<group><user>`. Nothing separates group and user, so `timeline:bob` shares its channel
// with `time:linebob`. Each subscription therefore keeps its token's claims, which are checked against the feed of
// every message, and has a private channel inside Faye: the public one followed by the client's id.

import { type FeedId, MAX_NAME_LENGTH, parseFeedId } from '../feed-id.ts'
import type { Groups } from '../groups.ts'
import { allows, type Claims } from '../http/access.ts'

export const MAX_SUBSCRIPTIONS = 100

const CHANNEL = new RegExp(`^/site-([\\w-]{1,64}?)-feed-([\\w-]{2,${2 * MAX_NAME_LENGTH}})$`)

export interface Subscription {
  readonly clientId: string
  readonly channel: string
  readonly appId: string
  /** Group and user, joined. */
  readonly name: string
  readonly claims: Claims
}

export function parseChannel(
  channel: unknown,
): Pick<Subscription, 'channel' | 'appId' | 'name'> | undefined {
  const match = typeof channel === 'string' ? CHANNEL.exec(channel) : null
  return match === null ? undefined : { channel: match[0], appId: match[1]!, name: match[2]! }
}

export const privateChannel = (channel: string, clientId: string): string =>
  `${channel}/${clientId}`

export function publicChannel(channel: string): string {
  return channel.startsWith('/site-') ? channel.replace(/(?<=.)\/\w+$/, '') : channel
}

export class Subscriptions {
  readonly #groups: Groups
  /** By the joined name, then by private channel. */
  readonly #byName = new Map<string, Map<string, Subscription>>()

  constructor(groups: Groups) {
    this.#groups = groups
  }

  /** Whether the claims allow reading any of the feeds that share the name. */
  isAllowed({ name, claims }: Pick<Subscription, 'name' | 'claims'>): boolean {
    return name.split('').some((_, at) => {
      const feed = parseFeedId(`${name.slice(0, at)}:${name.slice(at)}`)
      return feed !== undefined && this.#mayRead(claims, feed)
    })
  }

  add(subscription: Subscription): void {
    const { name, channel, clientId } = subscription
    const all = this.#byName.get(name) ?? new Map<string, Subscription>()
    this.#byName.set(name, all.set(privateChannel(channel, clientId), subscription))
  }

  delete(channel: string): void {
    const name = parseChannel(publicChannel(channel))?.name ?? ''
    const all = this.#byName.get(name)
    all?.delete(channel)
    if (all?.size === 0) this.#byName.delete(name)
  }

  has(feed: FeedId): boolean {
    return this.#byName.size > 0 && this.#byName.has(feed.replace(':', ''))
  }

  /** Those whose token may read the feed and has not expired. */
  of(feed: FeedId): Subscription[] {
    const now = Date.now() / 1_000
    return [...(this.#byName.get(feed.replace(':', ''))?.values() ?? [])].filter(
      ({ claims }) => Number(claims['exp'] ?? Infinity) > now && this.#mayRead(claims, feed),
    )
  }

  /** The Go client's "read and write" realtime token names one feed, and claims only `write`. */
  #mayRead(claims: Claims, feed: FeedId): boolean {
    const isReadWrite = claims['action'] === 'write' && claims['feed_id'] === feed.replace(':', '')
    const action = isReadWrite && claims['resource'] === 'feed' ? 'write' : 'read'
    return allows(claims, { resource: 'feed', action, feed }, this.#groups)
  }
}
