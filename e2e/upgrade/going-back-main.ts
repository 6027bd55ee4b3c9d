// The guide's way back: node e2e/dist/upgrade/going-back-main.js <folder of an older tsq that is built>

import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import path from 'node:path'
import { test } from 'node:test'

import {
  checkObstacles,
  goBack,
  goBackAfterGrowing,
  regenerateCluster,
  restoreWithOlder,
  rollBackFeeds,
  TARGETS,
} from './going-back.ts'

const [older = ''] = process.argv.slice(2)
assert.ok(older !== '', 'usage: going-back-main.js <folder of an older tsq>')
const { version } = JSON.parse(readFileSync(path.join(older, 'package.json'), 'utf8'))
assert.ok(
  TARGETS.includes(version),
  `add the way back to ${version} to the guide and going-back.ts`,
)

test(`${version} serves the data path after the guide's commands`, () => goBack(older, version))
if (version === '0.7.0' || version === '0.6.0')
  test(`${version} serves a queue that has grown`, () => goBackAfterGrowing(older))
test(`${version} does not start with what the guide removes`, () => checkObstacles(older, version))
test(`${version} restores a newer backup`, () => restoreWithOlder(older, version))
test(`${version} rewrites the files of a cluster`, () => regenerateCluster(older, version))
test(`${version} opens the store and the queue of feeds`, () => rollBackFeeds(older))
