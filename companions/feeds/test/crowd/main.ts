// node companions/feeds/dist/test/crowd/main.js [followers]
//
// A feed with 100,000 followers floods the queue, which should barely delay the active followers of another feed. Then
// it switches to pulling and back while it keeps posting.

import assert from 'node:assert/strict'

import { parseNumber, TempFolder } from '@tsq/testing'

import { LevelStore } from '../../src/store/level.ts'
import { Crowd, STAR } from './crowd.ts'

const POSTS_OF_STAR = 10
const POSTS = 200
/** The sample size of intermediate checks. The checks on either side of the threshold cover all followers. */
const SAMPLE_SIZE = 1_000

const followers = parseNumber(process.argv[2] ?? 100_000)
using folder = new TempFolder('crowd')
await using store = await LevelStore.open(folder.at('store'))
const crowd = new Crowd(store, followers)
const print = (text: string): void => void process.stdout.write(`${text}\n`)

await crowd.setUp()
const before = await crowd.friendLatencyP99((posts) => posts === POSTS)
const startedAt = performance.now()
for (let post = 0; post < POSTS_OF_STAR; post++) await crowd.post(STAR)
const during = await crowd.friendLatencyP99(() => !crowd.isFlooded)
const seconds = (performance.now() - startedAt) / 1_000
print(`99 % of posts reach 500 readers within ${before.toFixed(1)} ms`)
print(
  `and within ${during.toFixed(1)} ms during a fan-out of ${POSTS_OF_STAR * followers} other entries, which takes ${seconds.toFixed(1)} s`,
)
print(`that is ${(during / before).toFixed(2)} times as long; the goal is less than 2`)
await crowd.check('after the flood', SAMPLE_SIZE)

crowd.pullFrom(followers / 2)
await crowd.post(STAR)
await crowd.idle()
await crowd.post(STAR)
assert.equal(await crowd.isPulled(), true)
await crowd.check('while it is pulled')
await crowd.idle()
crowd.pullFrom(followers * 2)
await crowd.post(STAR)
await crowd.post(STAR)
await crowd.check('during the backfill', SAMPLE_SIZE)
await crowd.idle()
await crowd.post(STAR)
await crowd.idle()
await crowd.clean()
assert.equal(await crowd.isPulled(), false)
await crowd.check('after the return to fan-out')
print(`${followers} followers had each post once, with fan-out and with pulling`)
