import assert from 'node:assert/strict'
import { test } from 'node:test'

import { parseActivity } from '../../src/activity/activity.ts'
import { makePeople, makePost, MOST_PEOPLE } from '../../src/demo/people.ts'
import { parseFeedId } from '../../src/feed-id.ts'
import { DEFAULT_LIMITS } from '../../src/limits.ts'

test('a thousand people have names of their own, and follow others', () => {
  const people = makePeople(MOST_PEOPLE)
  assert.equal(new Set(people.map(({ name }) => name)).size, 1_000)
  for (const [place, { name, follows }] of people.entries()) {
    assert.ok(parseFeedId(`timeline:${name}`) !== undefined, name)
    assert.ok(follows.length >= 6 && !follows.includes(place), name)
    assert.ok(follows.every((other) => people[other] !== undefined))
  }
})

test('they are the same people after a restart, and what they posted is the same post', () => {
  const [one, other] = [makePeople(100), makePeople(100)]
  assert.deepEqual(one, other)
  const ids = [one, other].map((people) => {
    const post = makePost(people[7]!, 3, Date.parse('2026-07-01T12:00:00Z'))
    return parseActivity(post, DEFAULT_LIMITS, 0).id
  })
  assert.equal(ids[0], ids[1])
})
