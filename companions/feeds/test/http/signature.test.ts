import assert from 'node:assert/strict'
import { createHmac } from 'node:crypto'
import { test } from 'node:test'

import { verifySignature } from '../../src/http/clients/signature.ts'

const NOW_MS = Date.UTC(2026, 6, 1, 12)
const PATH = '/api/v1.0/follow_many/?api_key=key'

function verify({
  date = new Date(NOW_MS).toUTCString(),
  secret = 'secret',
  method = 'POST',
  url = PATH,
  edit = (header: string): string => header,
}): void {
  const signature = createHmac('sha256', secret)
    .update(`(request-target): post ${PATH}\ndate: ${date}`)
    .digest('base64')
  const authorization = edit(
    `Signature keyId="key",algorithm="hmac-sha256",headers="(request-target) date",signature="${signature}"`,
  )
  verifySignature({ method, url, headers: { authorization, date } }, 'key', 'secret', NOW_MS)
}

function assertRefused(given: Parameters<typeof verify>[0], message: RegExp): void {
  assert.throws(() => verify(given), { failure: 'AuthenticationFailed', message })
}

const dateIn = (seconds: number): string => new Date(NOW_MS + seconds * 1_000).toUTCString()

test('the date must be within five minutes, in either direction', () => {
  for (const seconds of [-300, 0, 300]) assert.doesNotThrow(() => verify({ date: dateIn(seconds) }))
  for (const date of [dateIn(-301), dateIn(301), '', 'today']) {
    assertRefused({ date }, /must be within 300 s of Wed, 01 Jul 2026 12:00:00 GMT/)
  }
})

test('the signature covers the secret, method, path and query', () => {
  const changes = [
    { secret: 'other' },
    { method: 'DELETE' },
    { url: PATH.replace('follow', 'unfollow') },
    { url: `${PATH}&activity_copy_limit=0` },
    { edit: (header: string) => header.replace(/signature=".*"/, 'signature=""') },
    { edit: (header: string) => header.replace(/,signature=".*"/, '') },
  ]
  for (const change of changes) assertRefused(change, /the secret is wrong/)
})

const replacing = (text: string, by: string): object => ({
  edit: (header: string) => header.replace(text, by),
})

test('another key, algorithm or list of headers is refused', () => {
  assertRefused(replacing('"key"', '"other"'), /keyId differs from api_key/)
  assertRefused(replacing('sha256', 'sha1'), /expected algorithm/)
  assertRefused(replacing('(request-target) ', ''), /expected algorithm/)
})
