// Queued commands that name their store, the stored intent of an erasure, and records that a repeated write has marked.

import assert from 'node:assert/strict'
import { readFileSync, writeFileSync } from 'node:fs'
import path from 'node:path'

import { type DaemonProcess, until } from '@tsq/testing'

import { getJson, post, readFeed, startFeeds, startNsqd, THIS_CHECKOUT } from '../scenario.ts'

const API = '/api/v1.0'
const REACTION = '00000000-0000-4000-8000-000000000001'
/** The reaction as it was shown after its first soft deletion. */
const SHOWN = 'reaction.json'

function activityOf(object: string): object {
  return { actor: 'ann', verb: 'post', object, foreign_id: object, time: '2026-01-01T00:00:00' }
}

function send(feeds: DaemonProcess, url: string, body: object): Promise<void> {
  return post(feeds, `${API}/${url}`, JSON.stringify(body))
}

export async function writeFeedsIntents(release: string, folder: string): Promise<void> {
  await using nsqd = await startNsqd(release, folder)
  await using feeds = await startFeeds(release, nsqd, `--data-path=${folder}`)
  const add = (object: string): Promise<void> => send(feeds, 'feed/user/ann/', activityOf(object))
  for (const object of ['erased', 'repeated', 'repeated']) await add(object)
  const ids = new Map((await readFeed(feeds, 'user/ann/')).map(({ object, id }) => [object, id]))
  await send(feeds, 'data_privacy/delete_activities/', { activities: [{ id: ids.get('erased') }] })
  for (const name of ['Ann', 'never written'])
    await send(feeds, 'user/?get_or_create=true', { id: 'ann', data: { name } })

  await send(feeds, 'reaction/', {
    id: REACTION,
    kind: 'like',
    user_id: 'ann',
    activity_id: ids.get('repeated'),
  })
  const deletion = { ids: [REACTION], soft_delete: true }
  await send(feeds, 'data_privacy/delete_reactions/', deletion)
  writeFileSync(path.join(folder, SHOWN), await feeds.get(`${API}/reaction/${REACTION}/`))
  await send(feeds, 'data_privacy/delete_reactions/', deletion)

  await post(nsqd, '/topic/pause?topic=feeds.activities')
  await Promise.all([add('repeated'), add('queued')])
  await feeds.stop()
  await post(nsqd, '/topic/unpause?topic=feeds.activities')
  await nsqd.stop()
}

/** Checks what an older release must read too. */
export async function checkFeedsPosts(
  checkout: string,
  folder: string,
  checkMore?: (feeds: DaemonProcess) => Promise<void>,
): Promise<void> {
  await using nsqd = await startNsqd(checkout, folder)
  await using feeds = await startFeeds(checkout, nsqd, `--data-path=${folder}`)
  const objects = async (): Promise<string[]> =>
    (await readFeed(feeds, 'user/ann/')).map(({ object }) => String(object)).toSorted()
  await until('the queue is processed', async () => (await objects()).includes('queued'))
  assert.deepEqual(await objects(), ['queued', 'repeated'])
  assert.deepEqual((await getJson<{ data: object }>(feeds, `${API}/user/ann/`)).data, {
    name: 'Ann',
  })
  await checkMore?.(feeds)
}

export function checkFeedsIntents(folder: string): Promise<void> {
  return checkFeedsPosts(THIS_CHECKOUT, folder, async (feeds) => {
    const before = JSON.parse(readFileSync(path.join(folder, SHOWN), 'utf8'))
    const now = await getJson<{ deleted_at: string }>(feeds, `${API}/reaction/${REACTION}/`)
    assert.equal(now.deleted_at, before.deleted_at)
    const activities = [{ feed: 'user:bob', activity: activityOf('erased') }]
    const { text } = await feeds.post(`${API}/import/activities/`, JSON.stringify({ activities }))
    assert.match(text, /"status":"deleted"/)
  })
}
