// Stream's published clients write the same data, and page through every kind of feed and list.

import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { promisify } from 'node:util'

import type * as Guide from '../../e2e/feeds/guide.ts'
import { buildPythonForFeeds } from '../build.ts'
import { interopFolder, repositoryFolder } from '../folders.ts'
import { prepareOrSkip } from '../skip.ts'
import { runScenario } from './scenario.ts'

const { GuideFeeds, KEY, SECRET } = (await import(
  join(repositoryFolder, 'e2e/dist/feeds/guide.js')
)) as typeof Guide
const CONFIGURATION = `
permissions = "stream"
groups = [
  { name = "timeline", ranking.liked.score = "reaction_counts.like" },
  { name = "aggregated", type = "aggregated", aggregation = "{{ object }}" },
  { name = "notification", type = "notification", aggregation = "{{ object }}" },
]`
const NEWEST_FIRST = ['6', '5', '4', '3', '2', '1', '0']
/** Post n has 3n mod 7 likes. */
const EXPECTED = {
  flat: NEWEST_FIRST,
  enriched: [4, 1, 5, 2, 6, 3, 0].map((likes) => ['Ann', likes]),
  ranked: ['2', '4', '6', '1', '3', '5', '0'],
  aggregated: NEWEST_FIRST,
  notification: NEWEST_FIRST,
  unseen: [7, 0],
  reactions: ['fan5', 'fan4', 'fan3', 'fan2', 'fan1', 'fan0'],
  followers: ['fan:6', 'fan:5', 'fan:4', 'fan:2', 'fan:1', 'fan:0', 'aggregated:', 'timeline:'],
  error: 404,
}

const service = await GuideFeeds.start()
const feeds = await service.run(CONFIGURATION)
after(async () => {
  await feeds.stop()
  await service[Symbol.asyncDispose]()
})
const url = `http://${feeds.httpAddress}`

test('JavaScript', async () => {
  assert.deepEqual(await runScenario(url, KEY, SECRET, 'javascript'), EXPECTED)
})

test('JavaScript, keeping only the parameters of next that the Go client keeps', async () => {
  const kept = ['limit', 'offset', 'id_lt', 'ranking', 'withReactionCounts']
  assert.deepEqual(await runScenario(url, KEY, SECRET, 'subset', kept), EXPECTED)
})

test('Python', async (t) => {
  const python = await prepareOrSkip(t, buildPythonForFeeds)
  if (python === undefined) return
  // The client puts `api.` before any other host name.
  const args = [
    join(interopFolder, 'feeds', 'scenario.py'),
    `http://localhost:${feeds.httpPort}`,
    KEY,
    SECRET,
    'python',
  ]
  const { stdout } = await promisify(execFile)(python, args)
  assert.deepEqual(JSON.parse(stdout), EXPECTED)
})
