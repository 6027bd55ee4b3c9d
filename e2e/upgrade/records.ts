// The records of `keep_finished` go to an older nsqd and back. It must neither deliver nor lose them.

import assert from 'node:assert/strict'

import { billingOf, finishNext } from '../compatibility/parts/http-consumer.ts'
import {
  createChannel,
  drain,
  post,
  setSettings,
  startNsqd,
  THIS_CHECKOUT,
} from '../compatibility/scenario.ts'

export async function rollBackRecords(older: string, folder: string): Promise<void> {
  await using first = await startNsqd(THIS_CHECKOUT, folder)
  await createChannel(first, 'jobs', 'billing')
  await setSettings(first, 'topic=jobs', { dedupe_by: 'id', track_ids: 'yes', keep_finished: '7d' })
  for (const id of ['before', 'waiting']) await post(first, `/pub?topic=jobs&id=${id}`, id)
  await finishNext(first, 'jobs')
  await first.stop()

  await using second = await startNsqd(older, folder)
  assert.deepEqual(await drain(second, 'jobs', 'billing', 1), ['waiting'])
  await second.stop()

  await using third = await startNsqd(THIS_CHECKOUT, folder)
  await post(third, '/pub?topic=jobs&id=after', 'after')
  await finishNext(third, 'jobs')
  for (const id of ['before', 'after']) {
    const response = await fetch(
      `http://${third.httpAddress}/message?${billingOf('jobs')}&publish_id=${id}`,
    )
    assert.match(await response.text(), /"outcome":"completed"/, id)
  }
}
