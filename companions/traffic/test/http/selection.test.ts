// Filters, routes and masking.

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { gzipSync } from 'node:zlib'

import { compileExchangeFilter } from '../../src/filter/exchange-filter.ts'
import { type Exchange, headerOf } from '../../src/http/exchange.ts'
import { Masking } from '../../src/http/masking.ts'
import { routesWith } from '../../src/http/route.ts'
import { Routes } from '../../src/measure/routes.ts'
import { exchangeLine } from '../../src/record/http/exchange-json.ts'
import { get, lineOf, post, reply, sniffed, conversationOf } from './support.ts'

function exchangeOf(...turns: string[]): Exchange {
  return sniffed(conversationOf(turns).segments).exchanges[0]!
}

const ORDER = exchangeOf(
  post(
    '/orders/17?token=secret&x=1',
    '{"card":"secret","n":9007199254740993}',
    'User-Agent: a-b\r\nAUTHORIZATION: secret\r\nX-Key: key\r\n',
  ),
  reply(
    gzipSync('{"ok":1,"card":"secret"}').toString('latin1'),
    503,
    'Content-Encoding: gzip\r\nSet-Cookie: secret\r\n',
  ),
)

const holds = (text: string) => compileExchangeFilter(text).accepts(ORDER)

test('a filter sees both messages', () => {
  const conditions = [
    'method == "POST" && host == "shop" && path == "/orders/17" && query contains "x=1"',
    'route == "POST /orders/:id" && status >= 500 && latency > 50us && latency < 1ms',
    'header.User-Agent == "a-b" && header.user_agent != "header.a-b" && header.none == ""',
    'response.header.content-encoding == "gzip" && response.body.json.ok == 1',
    'body.json.card == "secret" && response.body contains "ok" && bytes == 38',
    'server == "10.0.0.1:8080" && conn == 1 && !tls && !hole',
  ]
  assert.deepEqual(
    conditions.filter((text) => !holds(text) || holds(`!(${text})`)),
    [],
  )
  assert.ok(compileExchangeFilter('status == 0').accepts(exchangeOf(get('/'))))
  assert.throws(() => compileExchangeFilter('staus == 1'), /did you mean.*status/is)
})

test('ids in a path are recognised, and patterns come first', () => {
  const routeOf = routesWith(['/users/:name', '/static/*'])
  const routes = {
    '/v2/orders/17/items?x=1': '/v2/orders/:id/items',
    '/a/123e4567-e89b-12d3-a456-426614174000.json': '/a/:id.json',
    '/a/01ARZ3NDEKTSV4RRFFQ69G5FAV/oauth2/deadbeef': '/a/:id/oauth2/deadbeef',
    'http://shop/users/ann': '/users/:name',
    '/users/ann/posts': '/users/ann/posts',
    '/static/a/b.css': '/static/*',
  }
  for (const [target, route] of Object.entries(routes)) {
    assert.equal(routeOf(exchangeOf(get(target)).request), `GET ${route}`)
  }
})

test('routes beyond the limit are counted together', () => {
  const routes = new Routes(routesWith())
  for (let n = 0; n < 1_500; n++)
    routes.add({ ...ORDER, request: { ...ORDER.request, target: `/u${n}` } })
  const [first, ...rest] = routes.busiest()
  assert.deepEqual([first!.route, first!.count, rest.length], ['(other routes)', 500, 1_000])
})

test('with --redact-secrets=false, credentials are masked, and nothing else', () => {
  const options = { keepsCredentials: false, redactedHeaders: [], redacted: [] }
  const { request, response } = new Masking({ ...options, redactsSecrets: false }).apply(ORDER)
  assert.deepEqual([request.masked, response!.masked], [['authorization'], ['set-cookie']])
  assert.deepEqual(
    [headerOf(request.headers, 'authorization'), request.body],
    ['***', ORDER.request.body],
  )
  assert.deepEqual(new Masking({ ...options, keepsCredentials: true }).apply(ORDER), ORDER)
})

test('a password in the request line is masked, and so is a header with a space before its colon', () => {
  const options = { keepsCredentials: false, redactedHeaders: [], redacted: [] }
  const given = exchangeOf(get('http://ann:secret@shop/a@b', 'Cookie : secret\r\n'), reply(''))
  const masking = new Masking(options)
  const masked = masking.apply(given)
  assert.equal(masked.request.target, 'http://***@shop/a@b')
  assert.doesNotMatch(exchangeLine(masked), /secret/)
  assert.equal(masking.credentialCount, 1)
  assert.deepEqual(new Masking({ ...options, keepsCredentials: true }).apply(given), given)
})

test('a chosen parameter is masked in the URLs of headers too', () => {
  const masking = new Masking({ keepsCredentials: true, redactedHeaders: [], redacted: ['token'] })
  const { request, response } = masking.apply(
    exchangeOf(
      get('/', 'Referer: http://shop/?a=1&token=secret\r\nCookie: a=1&token=kept\r\n'),
      reply('', 302, 'Location: /in#token=secret\r\nLink: </2?token=secret>; rel="next"\r\n'),
    ),
  )
  assert.equal(headerOf(request.headers, 'referer'), 'http://shop/?a=1&token=***')
  assert.equal(headerOf(request.headers, 'cookie'), 'a=1&token=kept')
  assert.equal(headerOf(response!.headers, 'location'), '/in#token=***')
  assert.equal(headerOf(response!.headers, 'link'), '</2?token=***>; rel="next"')
  assert.deepEqual([request.masked, response!.masked], [['referer'], ['location', 'link']])
})

test('--redact takes a list with commas, as --redact-header does', () => {
  const redacted = ['card, token']
  const masked = new Masking({ keepsCredentials: false, redactedHeaders: [], redacted }).apply(
    ORDER,
  )
  assert.doesNotMatch(exchangeLine(masked), /secret/)
})

test('chosen fields are masked in queries and in bodies, compressed or not', () => {
  const masking = new Masking({
    keepsCredentials: false,
    redactedHeaders: ['x-KEY'],
    redacted: ['card', 'token'],
  })
  const masked = masking.apply(ORDER)
  assert.equal(
    lineOf(masked),
    'POST /orders/17?token=***&x=1 {"card":"***","n":9007199254740993} > 503 {"ok":1,"card":"***"}',
  )
  assert.doesNotMatch(exchangeLine(masked), /secret|"key"|gzip/)
  assert.equal(headerOf(masked.response!.headers, 'content-length'), '21')
  assert.deepEqual(masked.request.masked, [':body', 'authorization', 'x-key', ':query'])
  assert.equal(
    lineOf(masking.apply(exchangeOf(post('/', 'card=1'), reply('{ "a": 1 }')))),
    'POST / *** > 200 { "a": 1 }',
  )
})
