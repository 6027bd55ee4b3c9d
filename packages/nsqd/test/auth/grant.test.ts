import assert from 'node:assert/strict'
import { suite, test } from 'node:test'

import { Grant } from '../../src/auth/grant.ts'

function response(fields: object): string {
  return JSON.stringify({ ttl: 60, ...fields })
}

void suite('the response of an auth server', () => {
  void test('allows operating the node only if it says so', () => {
    const authorizations = [{ topic: '.*', channels: ['.*'], permissions: ['publish'] }]
    assert.equal(new Grant(response({ authorizations })).mayOperate, false)
    assert.equal(new Grant(response({ authorizations, operate: true })).mayOperate, true)
    assert.throws(() => new Grant(response({ authorizations, operate: 'no' })), /operate/)
  })

  void test('allows an action only if a single entry matches it completely', () => {
    const grant = new Grant(
      response({
        identity: 'bob',
        identity_url: 'http://example/bob',
        authorizations: [
          { topic: '^t$', channels: ['^c$', 'd.*'], permissions: ['subscribe'] },
          { topic: '^p.*', channels: ['.*'], permissions: ['publish'] },
          { topic: 'none', channels: [], permissions: ['publish', 'subscribe'] },
          { topic: 'empty', channels: [''], permissions: ['publish'] },
        ],
      }),
    )
    const { identity, identityUrl, permissionCount, ttlMs } = grant
    assert.deepEqual(
      { identity, identityUrl, permissionCount, ttlMs },
      { identity: 'bob', identityUrl: 'http://example/bob', permissionCount: 4, ttlMs: 60_000 },
    )
    assert.equal(grant.allows('subscribe', 't', 'c'), true)
    assert.equal(grant.allows('subscribe', 't', 'd2'), true)
    assert.equal(grant.allows('subscribe', 't', 'cc'), false, 'expressions match whole names')
    assert.equal(grant.allows('subscribe', 'tt', 'c'), false)
    assert.equal(grant.allows('publish', 't', ''), false)
    assert.equal(grant.allows('publish', 'p1', ''), true)
    assert.equal(grant.allows('subscribe', 'p1', 'c'), false)
    assert.equal(grant.allows('publish', 'none', ''), false)
    assert.equal(grant.allows('publish', 'empty', ''), true)
  })

  void test('accepts field names in any case', () => {
    const grant = new Grant(
      '{"TTL":60,"Identity":"bob","AUTHORIZATIONS":[{"Topic":"t","Channels":[".*"],"Permissions":["publish"]}]}',
    )
    assert.equal(grant.identity, 'bob')
    assert.equal(grant.allows('publish', 't', ''), true)
  })

  void test('requires only the ttl', () => {
    for (const text of ['{"ttl":1}', '{"ttl":1,"authorizations":null,"identity":null}']) {
      const grant = new Grant(text)
      assert.equal(grant.permissionCount, 0)
      assert.equal(grant.allows('publish', 't', ''), false)
    }
    const bare = new Grant(response({ authorizations: [{ topic: 't' }] }))
    assert.equal(bare.permissionCount, 1)
    assert.equal(bare.allows('publish', 't', ''), false)
  })

  const good = { topic: 't', channels: ['c'], permissions: ['publish'] }
  const bad: [what: string, text: string][] = [
    ['invalid JSON', '{"ttl":60'],
    ['an empty body', ''],
    ['null', 'null'],
    ['a list', '[]'],
    ['no ttl', '{}'],
    ['a ttl of 0', response({ ttl: 0 })],
    ['a negative ttl', response({ ttl: -1 })],
    ['a fractional ttl', response({ ttl: 1.5 })],
    ['a ttl that is a string', response({ ttl: '60' })],
    ['an identity that is not a string', response({ identity: 5 })],
    ['an identity_url that is not a string', response({ identity_url: {} })],
    ['authorizations that are not an array', response({ authorizations: {} })],
    ['an authorization that is not an object', response({ authorizations: ['x'] })],
    ['no topic', response({ authorizations: [{ ...good, topic: undefined }] })],
    ['a topic that is not a string', response({ authorizations: [{ ...good, topic: ['t'] }] })],
    ['channels that are not an array', response({ authorizations: [{ ...good, channels: 'c' }] })],
    ['a channel that is not a string', response({ authorizations: [{ ...good, channels: [1] }] })],
    [
      'an unknown permission',
      response({ authorizations: [good, { ...good, permissions: ['x'] }] }),
    ],
    ['a bad expression', response({ authorizations: [good, { ...good, topic: '(' }] })],
    ['a bad channel', response({ authorizations: [{ ...good, channels: ['.*', '(?=x)'] }] })],
  ]
  for (const [what, text] of bad) {
    void test(`is rejected with ${what}`, () => {
      assert.throws(() => new Grant(text))
    })
  }
})
