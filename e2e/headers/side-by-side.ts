import { setTimeout as sleep } from 'node:timers/promises'

import { Consumer, type Message, Producer } from '@tsq/client'
import { NsqdProcess, Random, TempFolder, TEST_CERT, TEST_KEY } from '@tsq/testing'
import { writeFileSync } from 'node:fs'

const TOPIC = 'mixed'
const MAX_BATCH_MESSAGES = 100
const LONGEST_BODY = 300
const QUIET_LIMIT_MS = 30_000

const TLS = { tls: { ca: TEST_CERT, servername: 'localhost' } }
const LAYERS = {
  plain: {},
  tls: TLS,
  snappy: { snappy: true, requireCompression: true },
  'tls-snappy': { ...TLS, snappy: true, requireCompression: true },
}

/** A consumer on its own channel, with or without headers. */
class Reader {
  readonly #consumer: Consumer
  readonly #seen: Uint8Array
  readonly #takesHeaders: boolean
  count = 0
  failure: string | undefined

  constructor(nsqd: string, layer: keyof typeof LAYERS, takesHeaders: boolean, messages: number) {
    this.#takesHeaders = takesHeaders
    this.#seen = new Uint8Array(messages)
    const channel = `${layer}-${takesHeaders ? 'asking' : 'not'}`
    this.#consumer = new Consumer({
      topic: TOPIC,
      channel,
      nsqd: [nsqd],
      maxInFlight: 500,
      headers: takesHeaders,
      ...LAYERS[layer],
    })
    this.#consumer.on('error', (error) => (this.failure ??= `${channel}: ${error.message}`))
    this.#consumer.run((message) => {
      const what = this.#faultOf(message)
      if (what !== undefined) this.failure ??= `${channel}: ${what}`
    })
  }

  #faultOf(message: Message): string | undefined {
    const text = message.body.toString('latin1')
    const [number = '', batch = ''] = text.split(' ', 2)
    const at = Number(number)
    this.count += 1
    if (this.#seen[at] !== 0) return `message ${number} came twice, or was never published`
    this.#seen[at] = 1
    // Headers that nobody asked for would have stood in place of the number.
    if (!this.#takesHeaders) return undefined
    const expected = batch === '-' ? '{}' : `{"batch":"${batch}"}`
    const found = JSON.stringify(message.headers)
    return found === expected ? undefined : `message ${text.slice(0, 20)} had the headers ${found}`
  }

  close(): Promise<void> {
    return this.#consumer.close()
  }
}

/**
 * Publishes messages with and without headers. Half are read from disk after a restart, and half are delivered live.
 * Consumers with and without headers read them over plain, encrypted and compressed connections.
 *
 * @throws at the first mismatch.
 */
export async function readSideBySide(messages: number, seed: number): Promise<void> {
  using folder = new TempFolder('headers')
  const random = new Random(seed)
  writeFileSync(folder.at('cert.pem'), TEST_CERT)
  writeFileSync(folder.at('key.pem'), TEST_KEY)
  const flags = [
    `--tls-cert=${folder.at('cert.pem')}`,
    `--tls-key=${folder.at('key.pem')}`,
    '--https-address=127.0.0.1:0',
  ]
  let published = 0
  const publish = async (nsqd: NsqdProcess, end: number): Promise<void> => {
    const producer = new Producer({ nsqd: nsqd.tcpAddress })
    for (let batch = 0; published < end; batch++) {
      const hasHeaders = random.chance(0.5)
      const count = Math.min(random.between(1, MAX_BATCH_MESSAGES), end - published)
      const bodies = Array.from({ length: count }, (_, i) =>
        `${published + i} ${hasHeaders ? batch : '-'} `.padEnd(
          random.between(0, LONGEST_BODY),
          'x',
        ),
      )
      const options = hasHeaders ? { headers: { batch: String(batch) } } : {}
      await producer.publishMany(TOPIC, bodies, options)
      published += count
    }
    await producer.close()
  }
  const begin = async (): Promise<NsqdProcess> => {
    const nsqd = new NsqdProcess({ dataPath: folder.path, flags })
    await nsqd.listening()
    return nsqd
  }

  const first = await begin()
  await first.post(`/topic/create?topic=${TOPIC}`)
  const layers = Object.keys(LAYERS) as (keyof typeof LAYERS)[]
  for (const layer of layers) {
    for (const takesHeaders of ['asking', 'not']) {
      await first.post(`/channel/create?topic=${TOPIC}&channel=${layer}-${takesHeaders}`)
    }
  }
  await publish(first, messages / 2)
  await first.stop()

  await using nsqd = await begin()
  const readers = layers.flatMap((layer) =>
    [true, false].map((takesHeaders) => new Reader(nsqd.tcpAddress, layer, takesHeaders, messages)),
  )
  await publish(nsqd, messages)
  let last = -1
  let lastMs = performance.now()
  for (;;) {
    const failure = readers.find((reader) => reader.failure !== undefined)?.failure
    if (failure !== undefined) throw new Error(failure)
    const count = readers.reduce((sum, reader) => sum + reader.count, 0)
    if (count === messages * readers.length) break
    if (count !== last) lastMs = performance.now()
    last = count
    if (performance.now() - lastMs > QUIET_LIMIT_MS) throw new Error(`only ${count} came`)
    await sleep(20)
  }
  for (const reader of readers) await reader.close()
}
