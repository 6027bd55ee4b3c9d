// node packages/feeds/dist/test/crowd/main.js [followers]
//
// A feed with 100,000 followers floods the queue: who reads his feed must not notice. Then it becomes too popular to be written to them,
// and is no longer, while it goes on.

import assert from 'node:assert/strict'

import { TempFolder } from '@tsq/testing'

import { LevelStore } from '../../src/store/level.ts'
import { Crowd, STAR } from './crowd.ts'

const POSTS_OF_STAR = 10
const POSTS = 200
/** Followers that are looked at in between. On either side of the threshold all are. */
const SOME = 1_000

const followers = Number(process.argv[2] ?? 100_000)
using folder = new TempFolder('crowd')
await using store = await LevelStore.open(folder.at('store'))
const crowd = new Crowd(store, followers)
const tell = (text: string): void => void process.stdout.write(`${text}\n`)

await crowd.gather()
const before = await crowd.waitOfFriends((posts) => posts === POSTS)
const startedAt = performance.now()
for (let post = 0; post < POSTS_OF_STAR; post++) await crowd.post(STAR)
const during = await crowd.waitOfFriends(() => !crowd.isFlooded)
const seconds = (performance.now() - startedAt) / 1_000
tell(`99 % of posts reach 500 readers within ${before.toFixed(1)} ms`)
tell(
  `and within ${during.toFixed(1)} ms beside ${POSTS_OF_STAR * followers} entries for others, which take ${seconds.toFixed(1)} s`,
)
tell(`that is ${(during / before).toFixed(2)} times as long; the goal is less than 2`)
await crowd.check('after the flood', SOME)

crowd.pullFrom(followers / 2)
await crowd.post(STAR)
await crowd.idle()
await crowd.post(STAR)
assert.equal(await crowd.isPulled(), true)
await crowd.check('while it is read by its followers')
await crowd.idle()
crowd.pullFrom(followers * 2)
await crowd.post(STAR)
await crowd.post(STAR)
await crowd.check('while they catch up', SOME)
await crowd.idle()
await crowd.post(STAR)
await crowd.idle()
await crowd.clean()
assert.equal(await crowd.isPulled(), false)
await crowd.check('when it is written to them again')
tell(`${followers} followers had each post once, whether it was written to them or read by them`)
