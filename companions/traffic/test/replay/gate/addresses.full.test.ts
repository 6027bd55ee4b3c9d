// Only what differs between the addresses of two servers is set aside in their links.

import assert from 'node:assert/strict'
import { createHash } from 'node:crypto'
import type { ServerResponse } from 'node:http'
import { test } from 'node:test'

import { withoutAddresses } from '../../../src/replay/compare/origins.ts'
import { JSON_TYPE, line, replay, serve } from '../http/support.ts'
import { gate } from './support.ts'

let ids = 0
const nextId = () => createHash('md5').update(`${ids++}`).digest('hex')
const page = (body: string) => ({ status: 200, headers: [['Content-Type', 'text/html']], body })
const json = (body: string) => ({ status: 200, headers: JSON_TYPE, body })
const header = (status: number, ...pair: string[]) => ({ status, headers: [pair], body: '' })
const ANSWERS: Readonly<Record<string, (origin: string) => ReturnType<typeof page>>> = {
  '/json': (origin) => json(`{"next":"${origin}/orders?page=2"}`),
  '/redirect': (origin) => header(302, 'Location', `${origin}/home`),
  '/return': (origin) => header(302, 'Location', `/in?next=${encodeURIComponent(`${origin}/a`)}`),
  '/random': (origin) => json(`{"file":"${origin}/files/${nextId()}"}`),
  '/created': (origin) => header(303, 'Location', `${origin}/files/${nextId()}`),
  '/header': (origin) => header(200, 'Link', `<${origin}/a>; rel=next`),
  '/page': (origin) => page(`<form action="${origin}/pay"></form>`),
  '/hidden': (origin) => page(`<input type=hidden name=next value="${origin}/pay">`),
  '/script': (origin) => page(`<script>go("${origin.replaceAll('/', '\\/')}\\/a")</script>`),
  '/socket': (origin) => json(`{"socket":"${origin.replace('http', 'ws')}/live"}`),
  '/text': (origin) => ({ status: 200, headers: [], body: `Sitemap: ${origin}/map` }),
}
const request = {
  headers: [
    ['Host', 'shop'],
    ['X-Forwarded-Proto', 'https'],
  ],
}
const LINES = Object.entries(ANSWERS).map(([path, answer], i) =>
  line(`GET ${path}`, i, { request, response: answer('https://shop') }),
)

function respond(response: ServerResponse, origin: string): void {
  const { url, headers: given } = response.req
  const { status, headers, body } = ANSWERS[url!]!(origin.replace('HOST', given.host!))
  response.writeHead(status, headers.flat()).end(body)
}

for (const origin of ['https://HOST', 'http://HOST', 'https://shop', 'https://192.0.2.9:1', '']) {
  const count = origin === 'https://HOST' ? 0 : LINES.length
  test(`links that begin with "${origin}" in place of https://HOST make ${count} differences`, async () => {
    const { all } = await gate(
      LINES,
      (server) => (_, response) => respond(response, server === 0 ? origin : 'https://HOST'),
    )
    assert.ok(all.includes(`compared, ${count} different`), all)
  })
}

test('without a baseline, the scheme counts if a header tells the target which one to use', async () => {
  for (const [origin, count, ...flags] of [
    ['https://HOST', 0],
    ['http://HOST', 3],
    ['http://HOST', 0, '--remove-header=X-Forwarded-Proto'],
  ] as const) {
    using target = await serve((_, response) => respond(response, origin))
    const { all } = await replay(LINES.slice(0, 3), target.to, '--compare', '--correlate', ...flags)
    assert.ok(all.includes(`compared, ${count} different`), all)
  }
})

function addressOf(url: string) {
  const { protocol, pathname } = new URL(url)
  return { scheme: protocol.slice(0, -1), prefix: pathname.replace(/\/$/, '') }
}

test('a scheme, a port or a prefix may differ only as the two addresses do', () => {
  for (const [baseline, target, link, ownLink, isEqual] of [
    ['https://old', 'http://new', 'https://old/a', 'http://new/a', true],
    ['https://old', 'http://new', 'https://old/a', 'https://new/a', true],
    ['https://old', 'http://new', 'http://old/a', 'http://new/a', true],
    ['http://old', 'https://new', 'https://old/a', 'http://new/a', false],
    ['http://old', 'http://new', 'https://old/a', 'https://new:443/a', true],
    ['http://old', 'http://new', 'https://old/a', 'https://new:80/a', false],
    ['http://old/v1', 'http://new/v2', 'http://old/v1/a', 'http://new/v2/a', true],
    ['http://old/v1', 'http://new/v1', 'http://old/v1/a', 'http://new/a', false],
  ] as const) {
    const site = { ...addressOf(target), hosts: ['old', 'new'], baseline: addressOf(baseline) }
    const [one, other] = withoutAddresses(link, ownLink, site)
    assert.equal(one === other, isEqual, `${baseline} ${target} ${link} ${ownLink}`)
  }
})
