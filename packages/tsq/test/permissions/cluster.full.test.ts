// On a node that is alone, `cluster=true` changes neither what a user may see nor what a parameter means.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import { filled, OWNER, PASSWORD, Stage, USERS } from './stage.ts'

const MINE = 'topic=$topic&channel=mine'
const REQUESTS = [
  `GET /peek?${MINE}`,
  `GET /peek?${MINE}&state=deferred`,
  `GET /peek?${MINE}&state=in_flight&max_bytes=3`,
  `GET /channel/messages?${MINE}&limit=2`,
  `GET /channel/messages?${MINE}&state=finished`,
  `GET /channel/counts?${MINE}`,
  `GET /channel/keys?${MINE}&limit=1`,
  'GET /message?topic=$topic&publish_id=dead',
  `GET /message?${MINE}&publish_id=dead&max_bytes=99`,
  `GET /message?${MINE}&id=$done`,
  `GET /message?${MINE}&publish_id=unknown`,
  `GET /dead/list?${MINE}&why=rejected`,
  `GET /dead/list?${MINE}&limit=0`,
  `GET /topic/settings?${MINE}`,
  'GET /schedule?topic=$topic&name=$topic',
  'POST /message/cancel?topic=$topic&publish_id=later&dry_run=1',
  'POST /message/promote?topic=$topic&publish_id=waiting',
  `POST /dead/return?${MINE}&dry_run=1`,
  `POST /dead/drop?${MINE}&publish_id=dead&dry_run=true`,
  `POST /channel/empty?${MINE}&dry_run=true`,
  `POST /channel/seek?${MINE}&to=end&dry_run=true`,
]
/** The fields that say which nodes were asked, and a time that is converted anew for each request. */
const VARYING = new Set(['scope', 'node', 'nodes', 'detail', 'due', 'started'])

test('each user gets the same responses with cluster=true', async (t) => {
  const stage = await Stage.start(t)
  const scene = await stage.scene()
  const send = (user: string, line: string, body?: string) =>
    stage.request(`${user}:${PASSWORD}`, filled(line, scene), body)
  // It is published last, and is due first.
  await send(OWNER, 'POST /pub?topic=$topic&id=sooner&defer=10m', 'x')
  stage.nsqd.logger.warn('a warning for operators')
  for (const user of [...USERS, OWNER]) {
    const responseTo = async (line: string): Promise<unknown> => {
      const { status, text } = await send(user, line)
      return [
        status,
        JSON.parse(text, (name, value: unknown) => (VARYING.has(name) ? undefined : value)),
      ]
    }
    for (const line of REQUESTS)
      assert.deepEqual(
        await responseTo(`${line}&cluster=true`),
        await responseTo(line),
        `${user}: ${line}`,
      )
    for (const cluster of [false, true]) {
      const { text } = await send(user, `GET /stats?format=json&cluster=${cluster}`)
      assert.equal(
        text.includes('a warning for operators'),
        user === 'operate' || user === OWNER,
        user,
      )
    }
  }
})
