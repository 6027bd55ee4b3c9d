import assert from 'node:assert/strict'
import { test } from 'node:test'

import { parseFeedId, slugOf, userOf } from '@tsq/feeds'

test('a feed is a group and a user', () => {
  const feed = parseFeedId('timeline:eric-1')!
  assert.deepEqual([slugOf(feed), userOf(feed)], ['timeline', 'eric-1'])
})

test('invalid feed ids are rejected', () => {
  const wrong = [
    '',
    'timeline',
    'timeline:',
    ':eric',
    'time-line:eric',
    'a:b:c',
    'a:b c',
    'a:é',
    'a:b\n',
  ]
  const long = ['a'.repeat(129) + ':b', 'a:' + 'b'.repeat(129)]
  assert.deepEqual([...wrong, ...long].map(parseFeedId).filter(Boolean), [])
})
