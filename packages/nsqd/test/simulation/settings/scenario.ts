// A model of the settings that decide how nsqd answers a request, stops and keeps history. They
// change at random on a topic that is not replicated, between requests, shutdowns and kills.

import assert from 'node:assert/strict'

import type { Topic } from '@tsq/broker'
import { Consumer } from '@tsq/broker/testing'
import type { HttpResponse } from '@tsq/daemon'
import type { ChannelName, TopicName } from '@tsq/protocol'

import { Waits } from '../../../src/flow/waits.ts'
import { SimulatedCluster } from '../../cluster/simulation/cluster.ts'
import type { SimulatedNode } from '../../cluster/simulation/node.ts'
import { SimulatedApi } from '../../support/simulated-api.ts'

const STEPS = 40
const KIB = 1024
const FLAGS = { replicatedTopics: 'another', maxBytesPerFile: 128 * KIB }
const LARGE_BYTES = 100 * KIB
/** History is deleted in whole segments, and the segment that is being written is always kept. */
const SEGMENT_BYTES = FLAGS.maxBytesPerFile + LARGE_BYTES
/** Long enough for a checkpoint, and for `dedupe_for` to end. */
const SETTLE_MS = 3_000
const ALERT_AFTER_MS = [1_000, 60_000]
const TRACE = { traceparent: '00-1-2-01' }
const FIXED = { dedupe_by: 'json:/id', dedupe_for: '1s', track_ids: true, retain_for: '1h' }

interface Settings {
  readonly protected: boolean
  readonly trace_headers: boolean
  readonly finish_on_shutdown: boolean
  readonly max_tracked_ids: number
  readonly alert_after: number
  readonly durability: string
}

export async function runRequests(seed: number): Promise<void> {
  const scenario = new Scenario(new SimulatedCluster(seed))
  try {
    await scenario.run()
  } catch (error) {
    const text = `seed ${seed}: ${(error as Error).message}\n${scenario.trace.join('; ')}`
    throw new Error(text, { cause: error })
  }
}

class Scenario {
  readonly trace: string[] = []
  readonly #cluster: SimulatedCluster
  readonly #retainBytes: number
  /** By id, whether each pending message must have a trace context. */
  readonly #pending = new Map<number, boolean>()
  readonly #publishedMs = new Map<number, number>()
  #lastId = 0
  #publishedBytes = 0
  #settings!: Settings
  #node!: SimulatedNode
  #api!: SimulatedApi

  constructor(cluster: SimulatedCluster) {
    this.#cluster = cluster
    this.#retainBytes = cluster.random.pick([0, 1_024 * KIB, 1_536 * KIB])
  }

  async run(): Promise<void> {
    const { random } = this.#cluster
    await this.#attach(this.#cluster.add(undefined, undefined, FLAGS))
    this.#topic().changeSettings({
      ...FIXED,
      retain_bytes: this.#retainBytes,
      durability: 'written',
    })
    this.#topic().channel('c' as ChannelName)
    await this.#changeSettings()
    for (let i = 0; i < STEPS; i++) {
      await random.weighted<() => Promise<void>>([
        [4, () => this.#publish(random.between(1, 5), LARGE_BYTES)],
        [2, () => this.#publish(random.pick([1, 600]), 0)],
        [3, () => this.#changeSettings()],
        [1, () => this.#consume()],
        [1, () => this.#discard()],
        [1, () => this.#shutDown()],
        [1, () => this.#kill()],
      ])()
      await this.#assertWait()
    }
    await this.#consume()
    await this.#assertHistory()
  }

  #topic(): Topic {
    return this.#node.broker.topic('t' as TopicName)
  }

  #subscribe(readyCount: number): Consumer {
    const channel = this.#topic().channel('c' as ChannelName)
    return new Consumer(channel, { readyCount, takesHeaders: true })
  }

  #request(method: string, target: string, body?: string): Promise<HttpResponse> {
    return this.#cluster.timeline.wait(this.#api.request(method, target, body, TRACE))
  }

  async #attach(node: SimulatedNode): Promise<void> {
    this.#node = node
    this.#api = new SimulatedApi(node)
    assert.ok(await this.#cluster.timeline.until(() => node.isListening, 60_000), 'nsqd starts')
  }

  async #changeSettings(): Promise<void> {
    const { random } = this.#cluster
    this.#settings = {
      protected: random.chance(0.5),
      trace_headers: random.chance(0.5),
      finish_on_shutdown: random.chance(0.5),
      max_tracked_ids: random.pick([1_000, 1_100]),
      alert_after: ALERT_AFTER_MS[this.trace.length % ALERT_AFTER_MS.length]!,
      durability: this.trace.length % 3 === 0 ? 'synced' : 'written',
    }
    const body = JSON.stringify(this.#settings)
    this.trace.push(body)
    const { status, text } = await this.#request('PUT', '/topic/settings?topic=t', body)
    assert.equal(status, 200, text)
    assert.equal(this.#topic().own.level.kept, this.#settings.durability)
  }

  async #publish(count: number, paddingBytes: number): Promise<void> {
    const room = this.#settings.max_tracked_ids - this.#pending.size
    // A batch ends at the limit, so that the next publish must be the first that is refused.
    const ids = Array.from({ length: Math.max(1, Math.min(count, room)) }, () => ++this.#lastId)
    this.trace.push(`publish ${ids.length}`)
    const bodies = ids.map((id) => JSON.stringify({ id, padding: 'x'.repeat(paddingBytes) }))
    const [route, requests] = paddingBytes > 0 ? ['pub', bodies] : ['mpub', [bodies.join('\n')]]
    for (const id of ids) this.#publishedMs.set(id, this.#node.broker.clock.wallMs())
    for (const body of requests) {
      const { text } = await this.#request('POST', `/${route}?topic=t`, body)
      assert.match(text, room > 0 ? /^OK$/ : /TOPIC_FULL/)
      if (room <= 0) return
      this.#publishedBytes += body.length
    }
    for (const id of ids) this.#pending.set(id, this.#settings.trace_headers)
  }

  async #consume(): Promise<void> {
    this.trace.push('consume')
    const consumer = this.#subscribe(2_500)
    await this.#cluster.timeline.pass(100)
    for (const { body, headers = '' } of consumer.deliveries) {
      const id = idOf(body)
      assert.ok(this.#pending.has(id), `${id} is not pending`)
      assert.equal(headers.includes(TRACE.traceparent), this.#pending.get(id), `trace of ${id}`)
      this.#pending.delete(id)
    }
    assert.equal(this.#pending.size, 0, 'every pending message is delivered')
    consumer.finishAll()
    consumer.leave()
    await this.#cluster.timeline.pass(SETTLE_MS)
  }

  async #discard(): Promise<void> {
    const { random, timeline } = this.#cluster
    const isProtected = this.#settings.protected
    const empty = '/channel/empty?topic=t&channel=c'
    // These would end the scenario if they were allowed.
    const deletions = ['/channel/delete?topic=t&channel=c', '/topic/delete?topic=t']
    const target = isProtected ? random.pick([empty, ...deletions]) : empty
    this.trace.push(target)
    const { status, text } = await this.#request('POST', target)
    assert.equal(status, isProtected ? 409 : 200, text)
    if (!isProtected) this.#pending.clear()
    await timeline.pass(SETTLE_MS)
  }

  /** Restarts nsqd while a message is in flight, if there is one. */
  async #shutDown(): Promise<void> {
    this.trace.push('shut down')
    const { timeline } = this.#cluster
    const consumer = this.#subscribe(1)
    await timeline.pass(100)
    const stopped = this.#api.stop()
    await timeline.pass(SETTLE_MS)
    const mustWait = this.#settings.finish_on_shutdown && this.#pending.size > 0
    assert.equal(this.#node.isListening, mustWait, 'only finish_on_shutdown delays a shutdown')
    if (mustWait) for (const body of consumer.finishAll()) this.#pending.delete(idOf(body))
    await timeline.wait(stopped)
    await this.#attach(this.#cluster.restart(this.#node, FLAGS))
  }

  #kill(): Promise<void> {
    this.trace.push('kill')
    this.#node.kill()
    return this.#attach(this.#cluster.restart(this.#node, FLAGS))
  }

  /** The wait that `alert_after` limits is that of the oldest pending message, also after a restart. */
  async #assertWait(): Promise<void> {
    const { clock } = this.#node.broker
    const waits = new Waits()
    // The first sample may have to read from disk.
    waits.sample(this.#topic(), clock.wallMs())
    await this.#cluster.timeline.pass(100)
    const [wait] = waits.sample(this.#topic(), clock.wallMs())
    const [oldest] = this.#pending.keys()
    const expectedMs = oldest === undefined ? 0 : clock.wallMs() - this.#publishedMs.get(oldest)!
    assert.equal(wait?.limit_ms, this.#settings.alert_after)
    assert.ok(
      Math.abs(wait.waited_ms! - expectedMs) < 500,
      `a wait of ${wait.waited_ms} ms, not ${expectedMs}`,
    )
  }

  /** Checks the size of the log once all of it is history. */
  async #assertHistory(): Promise<void> {
    // A start checks the history at once, and not only after a share of `retain_for`.
    await this.#kill()
    await this.#cluster.timeline.pass(SETTLE_MS)
    const { files } = this.#node
    const segments = files.allFiles().filter((file) => /\/topics\/t\/.*\.log$/.test(file))
    const bytes = segments.reduce((sum, file) => sum + files.readWhole(file)!.length, 0)
    const limit = this.#retainBytes || Infinity
    assert.ok(bytes <= limit + SEGMENT_BYTES, `${bytes} bytes of history exceed retain_bytes`)
    const least = Math.min(this.#publishedBytes, limit - SEGMENT_BYTES)
    assert.ok(bytes >= least, `only ${bytes} bytes of history are left`)
  }
}

function idOf(body: string): number {
  return (JSON.parse(body) as { id: number }).id
}
