import assert from 'node:assert/strict'
import { rmSync } from 'node:fs'
import { test } from 'node:test'

import { until } from '@tsq/testing'

import { TestService } from './support/service.ts'

const isTsqNsqd = process.env['TSQ_NSQD'] === undefined
const FEEDS = ['user/anna', 'user/bert', 'timeline/anna', 'timeline/bert', 'timeline/carl']

test(
  'a lost store is rebuilt from the history of the command topic',
  { skip: isTsqNsqd ? false : 'only our nsqd keeps history' },
  async () => {
    await using service = await TestService.start()
    const { nsqd } = service
    const { status } = await nsqd.put(
      '/topic/settings?topic=feeds.activities',
      '{"retain_for":"1h"}',
    )
    assert.equal(status, 200)
    const post = (user: string, object: string): Promise<{ id: string }> =>
      service.send('POST', `feed/user/${user}/`, { actor: user, verb: 'post', object })
    const readAll = (): Promise<unknown[]> =>
      Promise.all(
        FEEDS.map(async (feed) => {
          const answer = await fetch(`${service.url}v1.0/feed/${feed}/`)
          const { results } = (await answer.json()) as { readonly results: unknown }
          return results
        }),
      )

    for (let at = 0; at < 3; at++) await post('anna', `before anybody follows ${at}`)
    for (const source of ['timeline/anna', 'timeline/bert', 'timeline/carl']) {
      const follow = { target: 'user:anna', activity_copy_limit: 2 }
      await service.send('POST', `feed/${source}/following/`, follow)
    }
    await service.send('POST', 'feed/timeline/bert/following/', { target: 'user:bert' })
    const { id } = await post('anna', 'removed')
    await service.send('DELETE', `feed/user/anna/${id}/`)
    await post('bert', 'for one')
    for (let at = 0; at < 3; at++) await post('anna', `for all ${at}`)
    await service.send('DELETE', 'feed/timeline/carl/following/user:anna/')
    // A follow copies the two newest activities from before it, however many were added since.
    const expected = [6, 1, 5, 6, 0]
    const isDone = async (): Promise<boolean> => {
      const found = await readAll()
      return found.every((results, at) => (results as unknown[]).length === expected[at])
    }
    await until('everybody has everything', isDone)
    const before = await readAll()

    await service.stopFeeds()
    rmSync(service.folder.at('feeds.level'), { recursive: true })
    await nsqd.post('/channel/seek?topic=feeds.activities&channel=apply&to=beginning')
    await service.startFeeds()
    await until('everybody has everything again', isDone)
    assert.deepEqual(await readAll(), before)
  },
)
