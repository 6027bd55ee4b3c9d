// `tsq pub`: enough to try a broker without installing anything else.

import { Producer, type PublishOptions, QueueTimeoutError } from '@tsq/client'
import { defineOptions, duration, type OptionsOf, text, textList } from '@tsq/daemon'
import { argument, CONNECTION, defineVerb, repeated, UsageError } from '@tsq/daemon/command'

const LIMIT_MS = 3_000
/** The shortest time to live that nsqd accepts. */
const MIN_TTL_MS = 10

const MESSAGE = 'Message'

const pubOptions = defineOptions({
  nsqdTcpAddress: text({
    flag: 'nsqd-tcp-address',
    default: '127.0.0.1:4150',
    group: CONNECTION,
    doc: 'host:port of the nsqd to publish to',
  }),
  key: text({
    flag: 'key',
    default: '',
    group: MESSAGE,
    doc: 'ordering key: channels with order_by=key deliver messages with the same key one at a time',
  }),
  id: text({
    flag: 'id',
    default: '',
    group: MESSAGE,
    doc: 'deduplication id of a single message: topics with dedupe_by=id store it once',
  }),
  ttlMs: duration({
    flag: 'ttl',
    default: 0,
    group: MESSAGE,
    doc: 'time after which the message expires; 0 for no limit',
    check: (ms) =>
      ms === 0 || ms >= MIN_TTL_MS ? undefined : `must be at least ${MIN_TTL_MS}ms, or 0`,
  }),
  headers: textList({
    flag: 'header',
    group: MESSAGE,
    doc: 'message header, as "name: value"',
    check: (headers) =>
      headers.every((one) => one.includes(':')) ? undefined : 'must be "name: value"',
  }),
})

export const pub = defineVerb({
  options: pubOptions,
  args: {
    topic: argument('the name of the topic'),
    message: repeated(argument('one body per argument; put -- before bodies that look like flags')),
  },
  examples: ['greetings "hello world"', `orders '{"total":42}' --key=c7 --ttl=1d`],
  run({ options, args: { topic, message: bodies }, warn }) {
    if (options.id !== '' && bodies.length > 1) throw new UsageError('--id is for a single message')
    // Each body is a publish of its own, so a later refusal would leave the earlier ones published.
    const empty = bodies.indexOf('')
    if (empty !== -1) throw new Error(`message ${empty + 1} is empty; nothing was published`)
    const names = options.headers.map((header) => parseHeader(header)[0])
    for (const name of new Set(names.filter((one, i) => names.indexOf(one) !== i)))
      warn(`header ${name} is repeated; using its last value`)
    return publish(options.nsqdTcpAddress, topic, bodies, messageOptions(options))
  },
})

function messageOptions({ key, id, ttlMs, headers }: OptionsOf<typeof pubOptions>): PublishOptions {
  return {
    key: key || undefined,
    id: id || undefined,
    ttlMs: Math.round(ttlMs) || undefined,
    headers: Object.fromEntries(headers.map(parseHeader)),
  }
}

function parseHeader(header: string): [name: string, value: string] {
  const at = header.indexOf(':')
  return [header.slice(0, at).trim(), header.slice(at + 1).trim()]
}

async function publish(
  nsqd: string,
  topic: string,
  bodies: readonly string[],
  options: PublishOptions,
): Promise<void> {
  await using producer = new Producer({ nsqd, queueTimeoutMs: LIMIT_MS })
  // A publish that fails reports it by itself.
  producer.on('error', () => {})
  for (const [done, body] of bodies.entries()) {
    await producer.publish(topic, body, options).catch((cause: Error) => {
      if (done > 0) {
        const progress = `the first ${done} of ${bodies.length} messages were published`
        throw new Error(`${cause.message}; ${progress}`, { cause })
      }
      if (!(cause instanceof QueueTimeoutError)) throw cause
      throw new Error(`${cause.message}; is an nsqd running there? "tsq up" starts one`, { cause })
    })
  }
}
