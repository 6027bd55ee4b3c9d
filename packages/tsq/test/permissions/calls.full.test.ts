// Each job call admits the users that its own route admits, and shows them no more.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import { filled, PASSWORD, revealedBy, Stage, USERS } from './stage.ts'

const MINE = 'topic=$topic&channel=mine'
const NOBODY = 'ffffffffffffffff'

/** A call's fields besides its queue, and its route. None changes the scene for the next user. */
const PAIRS: readonly (readonly [call: object, route: string, body?: string])[] = [
  [{ op: 'find', id: 'dead' }, `GET /message?${MINE}&publish_id=dead`],
  [{ op: 'find', id: 'dead', channel: undefined }, 'GET /message?topic=$topic&publish_id=dead'],
  [
    { op: 'find', id: 'dead', max_bytes: 99, headers: true },
    `GET /message?${MINE}&publish_id=dead&max_bytes=99`,
  ],
  [
    { op: 'find', id: '$id', channel: undefined, max_bytes: 99, headers: true },
    'GET /message?topic=$topic&id=$id&max_bytes=99',
  ],
  [{ op: 'find', id: '$id' }, `GET /message?${MINE}&id=$id`],
  [{ op: 'find', message_id: '$id' }, `GET /message?${MINE}&id=$id`],
  [{ op: 'cancel', id: 'nobody' }, 'POST /message/cancel?topic=$topic&publish_id=nobody'],
  [{ op: 'cancel', id: NOBODY }, `POST /message/cancel?topic=$topic&id=${NOBODY}`],
  [{ op: 'promote', id: 'waiting' }, `POST /message/promote?${MINE}&publish_id=waiting`],
  [{ op: 'promote', id: NOBODY }, `POST /message/promote?${MINE}&id=${NOBODY}`],
  [{ op: 'retry', id: 'nobody' }, `POST /dead/return?${MINE}&publish_id=nobody`],
  [{ op: 'drop', id: 'nobody' }, `POST /dead/drop?${MINE}&publish_id=nobody`],
  [{ op: 'rerun', id: NOBODY }, `POST /message/rerun?${MINE}&id=${NOBODY}`],
  [
    { op: 'replace', id: 'held', body: 'x' },
    'POST /message/replace?topic=$topic&publish_id=held',
    '{"body":"x"}',
  ],
  [{ op: 'add', id: 'held', body: 'x' }, 'POST /pub?topic=$topic&id=held', 'x'],
  [{ op: 'children', id: 'nobody' }, `GET /channel/messages?${MINE}&job_name=nobody`],
  [{ op: 'counts' }, `GET /channel/counts?${MINE}`],
  [{ op: 'list', state: 'dead', headers: true }, `GET /channel/messages?${MINE}&state=dead`],
]

test('each call in a request is judged like its own route', async (t) => {
  const stage = await Stage.start(t)
  const scene = await stage.scene()
  const calls = PAIRS.map(([call]) => ({ topic: '$topic', channel: 'mine', ...call }))
  const body = filled(JSON.stringify({ calls }), scene)
  for (const user of USERS) {
    const secret = `${user}:${PASSWORD}`
    const { text } = await stage.request(secret, 'POST /calls', body)
    const { replies } = JSON.parse(text) as { replies: { outcome: string; status?: number }[] }
    for (const [at, [call, route, content]] of PAIRS.entries()) {
      let reply = replies[at]!
      if (reply.outcome === 'again') {
        const alone = filled(JSON.stringify({ calls: [calls[at]] }), scene)
        reply = JSON.parse((await stage.request(secret, 'POST /calls', alone)).text).replies[0]
      }
      const response = await stage.request(secret, filled(route, scene), content)
      assert.deepEqual(
        [reply.status === 403, revealedBy(JSON.stringify(reply))],
        [response.status === 403, revealedBy(response.text)],
        `${user}: ${JSON.stringify([call, reply])}`,
      )
    }
  }
})

test('the reply to a change shows a publisher neither content nor errors', async (t) => {
  const stage = await Stage.start(t)
  const { topic } = await stage.scene()
  const cancel = { op: 'cancel', topic, channel: 'mine', id: 'dead', dry_run: true }
  const calls = [
    { ...cancel, op: 'promote', dry_run: undefined },
    { ...cancel, max_bytes: 99 },
  ]
  const secret = `publish_only:${PASSWORD}`
  const { text } = await stage.request(secret, 'POST /calls', JSON.stringify({ calls }))
  const { replies } = JSON.parse(text) as { replies: { result?: string; code?: string }[] }
  assert.deepEqual(
    [replies.map(({ result, code }) => result ?? code), revealedBy(text)],
    [['dead', 'UNAUTHORIZED'], []],
  )
})
