// A node passes on the response of an id's leader only if merging would not change it.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import type { Holdings, RouteCall } from '@tsq/cluster'
import { HttpRequest, HttpReply, parseQuery, type Route } from '@tsq/daemon'

import type { Grant } from '../../src/auth/grant.ts'
import type { HttpAuth } from '../../src/auth/http-auth.ts'
import { Inquiry } from '../../src/http/cluster/inquiry.ts'
import type { Member, Members } from '../../src/http/cluster/members.ts'
import { cancel, find } from '../../src/http/cluster/one-message.ts'
import { requireAuth } from '../../src/http/middleware/require-auth.ts'

const ID = 'a&b=c?d+é ;%'
const QUERY = `?topic=t&publish_id=${encodeURIComponent(ID)}&cluster=true`
const HEADERS = '{"n":12345678901234567890}'
const CANCELLED = '{"cancelled":["c"],"late":[]}'

function statusWith(channel: object): string {
  const channels = JSON.stringify([{ channel: 'c', state: 'deferred', ...channel }])
  return `{"id":"0123456789abcdef","stored":true,"channels":${channels},"headers":${HEADERS}}`
}

/** Node `a` leads the id's shard 0, unless `shards` says otherwise. Node `b` leads shard 1, and knows no message. */
function inquiryOf(line: string, text: string, { shards = [0], knowsHome = true } = {}) {
  const asked: [node: string, call: RouteCall][] = []
  const member = (node: string, led: number[], status: number, body: string): Member => {
    const holdings: Holdings = {
      shards: led.map((shard) => [shard, 1]),
      streams: [],
      neededShards: [0, 1],
      neededStreams: [],
      isRestoring: false,
    }
    const run: Member['run'] = async (call) => {
      asked.push([node, call])
      return { status, text: body, holdings }
    }
    return { node, run }
  }
  const all = (): Member[] => [
    member('a', shards, 200, text),
    member('b', [1], 404, '{"message":"MESSAGE_NOT_FOUND"}'),
  ]
  const members: Members = {
    self: all()[1]!,
    isReplicated: true,
    all,
    homeOf: () => (knowsHome ? { shards: [0], nodes: ['a'] } : undefined),
    outsiders: async () => [],
  }
  const [method, path] = line.split(' ')
  const request = new HttpRequest({ method, url: path + QUERY, headers: {} } as HttpRequest['raw'])
  return { inquiry: new Inquiry(request, members), asked }
}

function textOf(result: object): string {
  return result instanceof HttpReply ? (result.body as string) : JSON.stringify(result)
}

for (const [line, call, text] of [
  ['GET /message', find, statusWith({})],
  ['POST /message/cancel', cancel, CANCELLED],
] as const) {
  test(`${line} asks only the leader, and responds as it does after asking all nodes`, async () => {
    const { inquiry, asked } = inquiryOf(line, text)
    const response = textOf(await call(inquiry))
    const merged = textOf(await call(inquiryOf(line, text, { knowsHome: false }).inquiry))
    assert.deepEqual(JSON.parse(response), JSON.parse(merged))
    assert.equal(response.includes(HEADERS), text.includes(HEADERS))
    assert.deepEqual(
      asked.map(([node, { url }]) => [node, parseQuery(url).get('publish_id')]),
      [['a', ID]],
    )
  })

  test(`${line} asks each node once if the leader has not led throughout`, async () => {
    const { inquiry, asked } = inquiryOf(line, text, { shards: [] })
    assert.match(textOf(await call(inquiry)), /"missing":\["1 of 2 partitions/)
    assert.deepEqual(
      asked.map(([node]) => node),
      ['a', 'b'],
    )
  })
}

test("a channel's error is hidden from a caller that may not subscribe", async () => {
  const { inquiry, asked } = inquiryOf('GET /message', statusWith({ error: 'quotes the body' }))
  const grant = { allows: () => false, namesManage: () => true } as unknown as Grant
  const auth = {
    check: (_request: HttpRequest, _permission: string, admit: (grant: Grant) => void) =>
      admit(grant),
  } as unknown as HttpAuth
  // Any route whose guard notes the caller's grant will do.
  const route: Route = { method: 'POST', path: '/topic/empty', handle: () => undefined }
  await requireAuth([route], auth)[0]!.guard!(inquiry.request)
  assert.doesNotMatch(textOf(await find(inquiry)), /quotes the body/)
  assert.equal(asked.length, 1)
})
