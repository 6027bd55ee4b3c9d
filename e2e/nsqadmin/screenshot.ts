// The pictures of nsqadmin in the README: five minutes of a small cluster's life, in light and in dark.
//   node e2e/dist/nsqadmin/screenshot.js [--minutes=5]
// Writes docs/images/nsqadmin-{light,dark}.webp.

import { mkdir, writeFile } from 'node:fs/promises'
import path from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import { parseArgs } from 'node:util'

import { Consumer } from '@tsq/client'
import { parseNumber, seededRandom } from '@tsq/testing'

import { launchBrowser } from './browser.ts'
import { type Cluster, startCluster } from './cluster.ts'
import { packed } from './packed.ts'

const random = seededRandom()

const FOLDER = path.resolve(import.meta.dirname, '../../../docs/images')
const SIZE = { width: 1280, height: 760 }
const PUBLISH_EVERY_MS = 250
/** The period of the rate oscillation. */
const WAVE_MS = 100_000

/** A topic's traffic, in messages per second. */
interface TopicLoad {
  readonly topic: string
  readonly channels: readonly string[]
  readonly rate: number
  /** Its consumers' capacity, by the fraction of time elapsed; unlimited if absent. */
  readonly capacity?: (share: number) => number
}

const TOPIC_LOADS: readonly TopicLoad[] = [
  { topic: 'page-views', channels: ['analytics', 'search'], rate: 160 },
  { topic: 'orders', channels: ['billing', 'shipping'], rate: 60 },
  { topic: 'thumbnails', channels: ['resize'], rate: 30, capacity: () => 24 },
  { topic: 'emails', channels: ['sender'], rate: 25, capacity: (share) => (share < 0.5 ? 5 : 36) },
  { topic: 'signups', channels: ['welcome'], rate: 4 },
]

/** Generates the traffic until it is disposed of. */
function live({ nsqds }: Cluster, durationMs: number): AsyncDisposable {
  const started = Date.now()
  const share = (): number => (Date.now() - started) / durationMs
  const consumers = TOPIC_LOADS.flatMap(({ topic, channels, capacity }) =>
    channels.map((channel) => {
      const nsqd = nsqds.map((node) => node.tcpAddress)
      const consumer = new Consumer({ topic, channel, nsqd, maxInFlight: 2, clientId: channel })
      // Two at a time.
      consumer.run(() => capacity && pause(2_000 / capacity(share())))
      return consumer
    }),
  )
  const publish = async (): Promise<void> => {
    const wave = 1 + 0.35 * Math.sin((Date.now() / WAVE_MS) * 2 * Math.PI)
    for (const [i, { topic, rate }] of TOPIC_LOADS.entries()) {
      const count = Math.round((rate * wave * PUBLISH_EVERY_MS) / 1_000 + random() - 0.5)
      const lines = Array.from({ length: count }, (_, n) => JSON.stringify({ number: n }))
      const node = nsqds[(i + Math.floor(Date.now() / PUBLISH_EVERY_MS)) % nsqds.length]!
      if (count > 0) await node.postOk(`/mpub?topic=${topic}`, lines.join('\n'))
    }
  }
  const timer = setInterval(() => void publish().catch(() => undefined), PUBLISH_EVERY_MS)
  return {
    async [Symbol.asyncDispose]() {
      clearInterval(timer)
      await Promise.all(consumers.map((consumer) => consumer.close()))
    },
  }
}

const { values } = parseArgs({ options: { minutes: { type: 'string', default: '5' } } })
const durationMs = parseNumber(values.minutes) * 60_000
const cluster = await startCluster(['--sample-interval=5s'])
const browser = await launchBrowser()
try {
  await using _ = live(cluster, durationMs)
  await pause(durationMs)
  await mkdir(FOLDER, { recursive: true })
  const page = await browser.newPage({ viewport: SIZE })
  const packer = await browser.newPage()
  for (const colorScheme of ['light', 'dark'] as const) {
    await page.emulateMedia({ colorScheme, reducedMotion: 'reduce' })
    await page.goto(`http://${cluster.admin.httpAddress}/`)
    await page.locator('canvas').last().waitFor()
    await pause(1_000)
    const picture = await packed(packer, await page.screenshot())
    const file = path.join(FOLDER, `nsqadmin-${colorScheme}.webp`)
    await writeFile(file, picture)
    console.log(`${file}: ${picture.length} bytes`)
  }
} finally {
  await browser.close()
  await cluster.close()
}
