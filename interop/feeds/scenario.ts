// The scenario of clients.test.ts with Stream's JavaScript client.

import { connect, type StreamApiError } from 'getstream'

interface Item {
  readonly id: string
  readonly object: string
  readonly group: string
  readonly user_id: string
  readonly feed_id: string
  readonly actor: { readonly data: { readonly name: string } }
  readonly reaction_counts: { readonly like?: number }
}

type Query = Record<string, string | number | boolean>

/** @param kept the parameters that are taken from `next`; all if undefined. */
export async function runScenario(
  url: string,
  key: string,
  secret: string,
  user: string,
  kept?: readonly string[],
): Promise<object> {
  const client = connect(key, secret, 'app', {
    urlOverride: { api: `${url}/api/` },
    timeout: 60_000,
  })
  const pages = async (
    read: (query: Query) => Promise<unknown>,
    first: Query = {},
    names = kept,
  ): Promise<Item[]> => {
    const items: Item[] = []
    for (let query: Query = { limit: 3, ...first }; ;) {
      const { results, next } = (await read(query)) as { results: Item[]; next: string }
      items.push(...results)
      if (next === '') return items
      const given = [...new URL(next, url).searchParams]
      query = Object.fromEntries(given.filter(([name]) => names?.includes(name) ?? true))
    }
  }
  const feed = (group: string, first: Query = {}): Promise<Item[]> =>
    pages((query) => client.feed(group, user).get(query), first)

  await client.user(user).create({ name: 'Ann' })
  for (const group of ['timeline', 'aggregated'])
    await client.feed(group, user).follow('user', user)
  const activities = Array.from({ length: 7 }, (_, n) => ({
    actor: `SU:${user}`,
    verb: 'post',
    object: n,
    to: [`notification:${user}`],
  }))
  const { activities: posts } = (await client
    .feed('user', user)
    .addActivities(activities)) as unknown as { activities: Item[] }
  for (const [n, post] of posts.entries()) {
    for (let like = 0; like < (n * 3) % 7; like++)
      await client.reactions.add('like', post.id, {}, { userId: `fan${like}` })
    await client.feed('fan', `${user}${n}`).follow('user', user)
  }
  await client.feed('fan', `${user}3`).unfollow('user', user, { keepHistory: true })

  const unseen = async (): Promise<unknown> =>
    (await client.feed('notification', user).get({ limit: 0, mark_seen: true })).unseen
  const reactions = await pages((query) =>
    client.reactions.filter({ activity_id: posts[2]!.id, ...query }),
  )
  const followers = await pages((query) => client.feed('user', user).followers(query), {}, [
    'limit',
    'after',
  ])
  return {
    flat: (await feed('timeline')).map(({ object }) => object),
    enriched: (await feed('timeline', { withReactionCounts: true })).map((one) => [
      one.actor.data.name,
      one.reaction_counts.like ?? 0,
    ]),
    ranked: (await feed('timeline', { ranking: 'liked' })).map(({ object }) => object),
    aggregated: (await feed('aggregated')).map(({ group }) => group),
    notification: (await feed('notification')).map(({ group }) => group),
    unseen: [await unseen(), await unseen()],
    reactions: reactions.map((one) => one.user_id),
    followers: followers.map((one) => one.feed_id.replace(user, '')),
    error: await client
      .user('nobody')
      .get()
      .catch((error: StreamApiError<unknown>) => error.response.status),
  }
}
