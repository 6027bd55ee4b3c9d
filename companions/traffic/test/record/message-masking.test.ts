import assert from 'node:assert/strict'
import { test } from 'node:test'

import { MessageMasking } from '../../src/record/message-masking.ts'
import { bodyOf, messagesIn } from '../../src/record/messages.ts'

test('masks the names that are masked in HTTP, and keeps every other byte', () => {
  for (const [body, expected] of [
    [
      '{"id": 9007199254740993, "password": "hunter2"}',
      '{"id": 9007199254740993, "password": "***"}',
    ],
    ['{"data":{"users":[{"accessToken":"abc"}]}}', '{"data":{"users":[{"accessToken":"***"}]}}'],
    ['{"pa\\u0073sword":"hunter2"}', '{"pa\\u0073sword":"***"}'],
    ['{"headers":{"Cookie":"a=b"}}', '{"headers":{"Cookie":"***"}}'],
    ['{"db":"postgres://ann:hunter2@db/shop"}', '{"db":"postgres://ann:***@db/shop"}'],
    ['user=ann&api_key=abc', 'user=ann&api_key=***'],
    ['<login><password>hunter2</password></login>', '<login><password>***</password></login>'],
    ['{"name":"ann","password":"hunt', '***'],
  ] as const)
    assert.equal(new MessageMasking().body(Buffer.from(body)).toString(), expected)
})

test('a publish without a secret is returned as it is', () => {
  const masking = new MessageMasking()
  const messages = ['{ "key": "shipping" }', 'a token of thanks'].map((text) => ({
    body: Buffer.from(text),
    headers: { '##id': 'order-7', '##key': 'ann' },
  }))
  const body = bodyOf('MPUB_EXT', messages)
  assert.equal(masking.publish('MPUB_EXT', body), body)
  assert.deepEqual(masking.report, [])
})

test('masks headers and each message of a batch, and reports what it did', () => {
  const masking = new MessageMasking()
  const binary = Buffer.from([0xff, 1, 2])
  const sent = bodyOf('MPUB_EXT', [
    { body: Buffer.from('{"password":"hunter2"}'), headers: { '##id': '7' } },
    { body: binary, headers: { authorization: 'Bearer abc' } },
  ])
  assert.deepEqual(messagesIn({ command: 'MPUB_EXT', body: masking.publish('MPUB_EXT', sent) }), [
    { body: Buffer.from('{"password":"***"}'), headers: { '##id': '7' } },
    { body: binary, headers: { authorization: '***' } },
  ])
  assert.match(masking.report.join('\n'), /masked .*: password, authorization\nbinary .*: 1$/)
})
