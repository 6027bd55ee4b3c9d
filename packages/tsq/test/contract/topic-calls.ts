// Makes a script's calls of `Admin`, producers and consumers.

import { Admin, type AdminResult, type ChannelStart } from '@tsq/admin/api'
import { Consumer, Producer, ProducerPool, type PublishOptions, ServerError } from '@tsq/client'

import { type Answer, failureOf, publishIdOf, type Seen } from './answers.ts'
import { CONCURRENCY, DELAY_MS, trace } from './queue-calls.ts'
import { type Data, MAIN_CHANNEL, type NewMessage, type Script, type TopicCall } from './script.ts'
import type { Setup } from './setup.ts'

/** As in `Queue`. A node that is back counts as down until the pool's next poll. */
const POLL_MS = 5_000
const SCHEDULED: Data = { n: 0, key: 'ann' }

export class TopicCalls {
  readonly #setup: Setup
  readonly #script: Script
  readonly #admin: Admin
  #producer: Producer | ProducerPool | undefined

  constructor(setup: Setup, script: Script) {
    this.#setup = setup
    this.#script = script
    this.#admin = new Admin(setup.admin)
  }

  async make(call: TopicCall): Promise<Answer> {
    const admin = this.#admin
    const { topic } = this.#setup
    switch (call.call) {
      case 'createTopic':
        return this.#createTopic()
      case 'runSchedule':
        return this.#runSchedule()
      case 'publish':
        return this.#publish(call.message)
      case 'consume':
        return this.#consume(call.channel, call.from)
      case 'findMessage':
        return this.#find(call.id)
      case 'listMessages':
        return this.#list(call.channel)
      case 'channelSettings':
        return this.#settingsOf(call.channel)
      case 'replaceMessage': {
        const { id, key, delayMs } = this.#optionsOf(call.message)
        const body = JSON.stringify(call.message.data)
        return pick(await admin.replace(topic, id!, body, { key, delayMs }), 'result')
      }
      case 'cancelMessage':
        return pick(await admin.cancel(topic, { publishId: call.id }), 'cancelled', 'late')
      case 'promoteMessage':
        return pick(await admin.promote(topic, { publishId: call.id }), 'promoted')
      case 'countMessages': {
        const counts = await admin.countMessages(topic, call.channel)
        return pick(counts, 'waiting', 'deferred', 'inFlight', 'dead', 'finished')
      }
      case 'listChannels': {
        const { channels } = await admin.listChannels(topic)
        return { value: channels.map(({ name, paused }) => ({ name, paused })) }
      }
      case 'set':
        return call.channel === undefined
          ? pick(await admin.setTopicSettings(topic, call.settings, { discard: true }))
          : pick(
              await admin.setChannelSettings(topic, call.channel, call.settings, { discard: true }),
            )
      case 'previewFilter':
        return pick(
          await admin.previewFilter(topic, call.channel, call.filter),
          'waiting',
          'skipped',
        )
      case 'createChannel':
        return this.#createChannel(call.channel, call.from)
      case 'copyChannel':
        return startOf(await admin.copyChannel(topic, MAIN_CHANNEL, call.channel))
      case 'seek': {
        const { channel, position, keepUnread = false } = call
        return startOf(await admin.seek(topic, channel, position, { keepUnread }))
      }
      case 'emptyChannel':
      case 'deleteChannel':
        return pick(await admin[call.call](topic, call.channel), 'messages')
      case 'pauseChannel':
      case 'unpauseChannel':
        return pick(await admin[call.call](topic, call.channel))
      case 'pauseTopic':
      case 'unpauseTopic':
        return pick(await admin[call.call](topic))
      case 'returnDead':
      case 'dropDead':
        return pick(await admin[`${call.call}Letters`](topic, call.channel), 'count', 'left')
      default:
        throw new Error(`unknown step ${JSON.stringify(call satisfies never)}`)
    }
  }

  async #createTopic(): Promise<Answer> {
    const { topic, layout } = this.#setup
    const { settings, orderBy = 'off', partitions = 1 } = this.#script
    const all = {
      ...settings,
      order_by: orderBy,
      ...(layout === 'partitioned' && { partitions }),
    }
    return pick(await this.#admin.setTopicSettings(topic, all))
  }

  async #createChannel(channel: string, from: string | undefined): Promise<Answer> {
    return startOf(await this.#admin.createChannel(this.#setup.topic, channel, { from }))
  }

  async #runSchedule(): Promise<Answer> {
    const { topic } = this.#setup
    const key = this.#script.orderBy === 'key' ? SCHEDULED.key : undefined
    await this.#admin.setSchedule(topic, { topic, cron: '0 0 29 2 *', body: SCHEDULED, key })
    return pick(await this.#admin.runSchedule(topic))
  }

  #optionsOf({ id, data, isDelayed }: NewMessage): PublishOptions {
    const key = this.#script.orderBy === 'key' ? data.key : undefined
    return { id, key, delayMs: isDelayed ? DELAY_MS : undefined }
  }

  async #publish(message: NewMessage): Promise<Answer> {
    const { client, topic } = this.#setup
    const { nsqd } = client
    this.#producer ??=
      typeof nsqd === 'object' && 'request' in nsqd
        ? new Producer({ nsqd }).on('error', trace)
        : new ProducerPool({ ...(client as object), lookupdPollIntervalMs: POLL_MS }).on(
            'error',
            trace,
          )
    const body = JSON.stringify(message.data)
    const id = await this.#producer.publishForId(topic, body, this.#optionsOf(message))
    return { value: id === undefined ? 'duplicate' : 'stored' }
  }

  async #consume(channel: string, from: string | undefined): Promise<Answer> {
    const { client, topic } = this.#setup
    const consumer = new Consumer({
      ...client,
      topic,
      channel,
      from,
      headers: true,
      maxInFlight: CONCURRENCY,
    })
    const delivered: Seen[] = []
    let refusal: Answer | undefined
    consumer.on('error', (error) => {
      trace(error)
      if (error instanceof ServerError) refusal = failureOf(error)
    })
    consumer.run((message) => {
      const data = message.json<Data>()
      delivered.push({
        key: message.headers['##key'] as string | undefined,
        data,
        attempts: message.attempts,
      })
      if (data.does === 'throw') message.requeue(DELAY_MS, { backoff: false })
      if (data.does === 'reject') message.deadLetter('rejected')
    })
    await this.#setup.quiet(() => delivered.length + (refusal === undefined ? 0 : 1))
    await consumer.close()
    return { ...refusal, delivered }
  }

  async #find(publishId: string): Promise<Answer> {
    const result = await this.#admin.findMessage(this.#setup.topic, { publishId })
    const found = result.channels.map(({ channel, state, attempts, record }) => ({
      channel,
      state: record?.outcome ?? state,
      attempts,
    }))
    return (
      doubtIn(result) ?? { found: found.toSorted((a, b) => a.channel.localeCompare(b.channel)) }
    )
  }

  async #list(channel: string): Promise<Answer> {
    const page = await this.#admin.listMessages(this.#setup.topic, channel, { limit: 100 })
    if (!page.complete) return { failure: 'INCOMPLETE', text: page.warnings.join('; ') }
    const listed = page.messages.map(({ publishId, headers, body, state, attempts }) => ({
      id: publishIdOf(publishId),
      key: headers['##key'] as string | undefined,
      data: JSON.parse(body.toString()) as Data,
      state,
      attempts,
    }))
    return { listed }
  }

  /** The distinct values among the nodes, of the settings that scripts change. */
  async #settingsOf(channel: string): Promise<Answer> {
    const { nodes } = await this.#admin.channelSettings(this.#setup.topic, channel)
    const names = [
      'max_attempts',
      'max_depth',
      'when_full',
      'max_dead',
      'protected',
      'priorities',
      'filter',
    ]
    const texts = nodes.map(({ settings }) => names.map((name) => settings[name]).join())
    return { value: [...new Set(texts)] }
  }

  async close(): Promise<void> {
    this.#admin.close()
    await this.#producer?.close()
  }
}

/** A result that names a node that it has not reached says that it cannot tell. */
function doubtIn({ departed }: AdminResult): Answer | undefined {
  return departed && { failure: 'INCOMPLETE', text: departed.warning }
}

function pick<R extends AdminResult>(result: R, ...fields: (keyof R)[]): Answer {
  const entries = fields.map((field) => {
    const value = result[field]
    return [field, Array.isArray(value) ? (value as string[]).toSorted() : value]
  })
  return doubtIn(result) ?? { value: Object.fromEntries(entries) }
}

function startOf(result: AdminResult & ChannelStart): Answer {
  return pick(result, 'messages', 'skipped')
}
