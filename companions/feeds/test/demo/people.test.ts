import assert from 'node:assert/strict'
import { test } from 'node:test'

import { parseActivity } from '../../src/activity/activity.ts'
import { makePeople, makePost, MAX_PEOPLE } from '../../src/demo/people.ts'
import { parseFeedId } from '../../src/feed-id.ts'
import { DEFAULT_LIMITS } from '../../src/limits.ts'

test('a thousand simulated users have unique names and follow others', () => {
  const people = makePeople(MAX_PEOPLE)
  assert.equal(new Set(people.map(({ name }) => name)).size, 1_000)
  for (const [index, { name, follows }] of people.entries()) {
    assert.ok(parseFeedId(`timeline:${name}`) !== undefined, name)
    assert.ok(follows.length >= 6 && !follows.includes(index), name)
    assert.ok(follows.every((other) => people[other] !== undefined))
  }
})

test('users and post ids are the same after a restart', () => {
  const [one, other] = [makePeople(100), makePeople(100)]
  assert.deepEqual(one, other)
  const ids = [one, other].map((people) => {
    const post = makePost(people[7]!, 3, Date.parse('2026-07-01T12:00:00Z'))
    return parseActivity(post, DEFAULT_LIMITS, 0).id
  })
  assert.equal(ids[0], ids[1])
})
