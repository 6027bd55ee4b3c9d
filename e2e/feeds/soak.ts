// node e2e/dist/feeds/soak.js [--minutes 60]
//
// Posts to, changes and reads feeds at a steady rate. After the first quarter the memory must be stable, and in the end
// every reader must have the newest posts.

import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import { parseArgs } from 'node:util'

import { findFreePort, parseNumber, Random, TempFolder, until } from '@tsq/testing'

import { print, processSigns, SoakTable } from '../soak/table.ts'
import { VitalSigns } from '../soak/vitals.ts'
import { Processes } from './processes.ts'

const AUTHORS = 20
const READERS = 500
const PAGE_SIZE = 100
/** Per second. Each post is written to every reader. */
const POSTS = 10
const LIKES = 10
const PAGES = 40
const GROUPS = `
[[groups]]
name = "timeline"

[groups.ranking.liked]
score = "decay_gauss(time) * (likes + 1)"
defaults = { likes = 0 }
`

interface ApiResponse {
  readonly id: string
  readonly results: readonly { readonly id: string }[]
}

const { values } = parseArgs({ options: { minutes: { type: 'string', default: '60' } } })
const seconds = Math.round(parseNumber(values.minutes) * 60)

using folder = new TempFolder('feeds-soak')
const config = folder.at('feeds.toml')
writeFileSync(config, GROUPS)
const ports = [await findFreePort(), await findFreePort()] as const
// Small enough that the cache fills within the first quarter. Otherwise it would keep growing for hours.
const small = ['--cache-size=4', '--ranked-activities=5000']
const processes = new Processes(folder.path, ports, 'write', [`--config=${config}`, ...small])
const random = new Random(1)
/** The newest posts, newest first. */
const newest: string[] = []
let [posts, pages] = [0, 0]
const end = new AbortController()

async function request(resource: string, body?: object): Promise<ApiResponse> {
  const given = body === undefined ? {} : { method: 'POST', body: JSON.stringify(body) }
  const response = await fetch(`${processes.url}/${resource}`, given)
  const text = await response.text()
  assert.ok(response.ok, `${resource}: ${response.status} ${text}`)
  return JSON.parse(text) as ApiResponse
}

async function post(): Promise<void> {
  const author = random.below(AUTHORS)
  const activity = { actor: `user:${author}`, verb: 'post', object: `photo:${posts}` }
  const { id } = await request(`feed/user/${author}/`, activity)
  newest.unshift(id)
  newest.length = Math.min(newest.length, PAGE_SIZE)
  posts += 1
}

async function like(): Promise<void> {
  if (newest.length === 0) return
  await request('activity/', {
    changes: [{ id: random.pick(newest), set: { likes: random.below(100) } }],
  })
}

async function read(): Promise<void> {
  const ranked = random.chance(0.5) ? '&ranking=liked' : ''
  await request(`feed/timeline/${random.below(READERS)}/?limit=25${ranked}`)
  pages += 1
}

/** Runs an action at the given rate per second, one at a time, until the soak ends. */
async function steadily(perSecond: number, act: () => Promise<void>): Promise<void> {
  for (let dueMs = performance.now(); !end.signal.aborted; dueMs += 1_000 / perSecond) {
    await act()
    const leftMs = dueMs - performance.now()
    if (leftMs > 0) await sleep(leftMs)
  }
}

async function watch(): Promise<SoakTable> {
  const table = new SoakTable(processSigns)
  const signs = new VitalSigns(processes.feeds)
  await signs.sample()
  const everySeconds = Math.max(1, Math.round(seconds / 60))
  const startMs = performance.now()
  for (let second = everySeconds; second <= seconds; second += everySeconds) {
    await sleep(Math.max(0, startMs + second * 1_000 - performance.now()))
    table.add(second, await signs.sample())
  }
  end.abort()
  return table
}

try {
  await processes.startNsqd()
  await processes.startFeeds()
  await processes.followAll(READERS, AUTHORS)
  const [table] = await Promise.all([
    watch(),
    steadily(POSTS, post),
    steadily(LIKES, like),
    steadily(PAGES, read),
  ])
  await until('feeds have done everything', () => processes.isIdle(), { timeoutMs: 60_000 })
  for (let reader = 0; reader < READERS; reader++) {
    const { results } = await request(`feed/timeline/${reader}/?limit=${PAGE_SIZE}`)
    assert.deepEqual(
      results.map(({ id }) => id),
      newest,
    )
  }
  const isFlat = table.end()
  const entries = (posts * READERS).toLocaleString('en-US')
  print(`${posts} posts, ${entries} entries, ${pages} pages; ${isFlat ? 'flat' : 'not flat'}`)
  if (!isFlat) process.exitCode = 1
} finally {
  end.abort()
  await processes.killFeeds()
  await processes.killNsqd()
}
