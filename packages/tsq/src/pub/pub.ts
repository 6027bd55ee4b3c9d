// `tsq pub`: enough to try a broker without installing anything else.

import { createReadStream } from 'node:fs'

import {
  HandshakeError,
  IdTakenError,
  Producer,
  type ProducerOptions,
  type PublishOptions,
  QueueTimeoutError,
  ServerError,
} from '@tsq/client'
import {
  boolean,
  connectionOption,
  defineOptions,
  duration,
  isMarkedUtf16,
  joinedAddresses,
  nsqdCaOption,
  nsqdSecretOption,
  nsqdTlsOf,
  type OptionsOf,
  readNsqdSecret,
  textList,
} from '@tsq/daemon'
import {
  argument,
  CONNECTION,
  currentIo,
  defineVerb,
  repeated,
  UsageError,
} from '@tsq/daemon/command'
import { withLimitHint } from '@tsq/protocol'

import { optionalText } from '../common/selector.ts'
import { publishPipelined } from './pipeline.ts'

const LIMIT_MS = 3_000
/** The shortest time to live that nsqd accepts. */
const MIN_TTL_MS = 10
/** The default of a producer's `maxPendingBytes`. */
const MAX_FILE_MIB = 256

const MESSAGE = 'Message'

const pubOptions = defineOptions({
  nsqdTcpAddress: joinedAddresses({
    flag: 'nsqd-tcp-address',
    default: '127.0.0.1:4150',
    group: CONNECTION,
    doc: 'host:port of the nsqd to publish to; with a comma-separated list, the first reachable one is used',
  }),
  nsqdSecretFile: nsqdSecretOption({ group: CONNECTION }),
  nsqdCaFile: nsqdCaOption({ group: CONNECTION }),
  connectionFile: connectionOption({
    group: CONNECTION,
    uses: [
      {
        addresses: ['nsqd-tcp-address'],
        byDefault: ({ nsqdTcp }) => nsqdTcp,
        logins: ['nsqd-secret-file', 'nsqd-tls-root-ca-file'],
      },
    ],
  }),
  files: textList({
    flag: 'file',
    group: MESSAGE,
    doc: 'file to publish as one message, byte for byte; - for standard input',
    check: (files) => (files.includes('') ? 'must be a path, or - for standard input' : undefined),
  }),
  isBinary: boolean({
    flag: 'binary',
    default: false,
    group: MESSAGE,
    doc: 'publish a file even if it is marked as UTF-16, which filters and handlers cannot read',
  }),
  key: optionalText({
    flag: 'key',
    group: MESSAGE,
    doc: 'ordering key: channels with order_by=key deliver messages with the same key one at a time. A topic without order_by or fair_by refuses it',
  }),
  id: optionalText({
    flag: 'id',
    group: MESSAGE,
    doc: 'deduplication id of a single message: a repeat is not stored again, and another message with this id is refused, unless the topic has another dedupe_by',
  }),
  skipIfTaken: boolean({
    flag: 'skip-if-taken',
    default: false,
    group: MESSAGE,
    doc: 'succeed without storing the message if its --id is taken, even by other content',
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

type PubOptions = OptionsOf<typeof pubOptions>

export const pub = defineVerb({
  options: pubOptions,
  args: {
    topic: argument('the name of the topic'),
    message: repeated(
      argument('one body per argument; put -- before bodies that look like flags'),
      0,
    ),
  },
  examples: [
    'greetings "hello world"',
    `orders '{"total":42}' --key=c7 --ttl=1d`,
    'orders --file=order.json',
  ],
  notes: ['To publish each line of a file as a message, use `to_nsq`.'],
  adviceOnFlag: (name) =>
    /^(?:delay|defer|countdown|eta|at)$/.test(name)
      ? 'to delay a message, publish it with a library, or with POST /pub?defer=<milliseconds>'
      : undefined,
  async run({ options, args: { topic, message: words } }) {
    const problem = problemOf(options, words)
    if (problem !== undefined) throw new UsageError(problem)
    const bodies: Buffer[] = words.map((word) => Buffer.from(word))
    for (const file of options.files) bodies.push(await readBody(file, options.isBinary))
    // Each body is a publish of its own, so a later refusal would leave the earlier ones published.
    const empty = bodies.findIndex(({ length }) => length === 0)
    if (empty !== -1) throw new Error(`message ${empty + 1} is empty; nothing was published`)
    const names = options.headers.map((header) => parseHeader(header)[0])
    const twice = names.find((one, i) => names.indexOf(one) !== i)
    if (twice !== undefined) throw new UsageError(`header ${twice} is given more than once`)
    return publish(options, topic, bodies, messageOptions(options))
  },
})

function problemOf(
  { files, id, skipIfTaken }: PubOptions,
  words: readonly string[],
): string | undefined {
  const count = files.length + words.length
  if (count === 0) return 'missing <message>: give a body, or --file (- for standard input)'
  if (files.length > 0 && words.length > 0) return 'give <message> or --file, not both'
  if (words.includes('-')) return 'to read standard input, write --file=- instead of -'
  // curl reads a file with this syntax.
  const named = words.find((word) => /^@[\w./-]+\.(?:json|txt|xml|csv|bin)$/.test(word))
  if (named !== undefined)
    return `to read a file, write --file=${named.slice(1)} instead of ${named}`
  if (files.indexOf('-') !== files.lastIndexOf('-')) return '--file=- can be given only once'
  if (skipIfTaken && id === undefined) return '--skip-if-taken needs --id'
  return id !== undefined && count > 1 ? '--id is for a single message' : undefined
}

async function readBody(file: string, isBinary: boolean): Promise<Buffer> {
  const input: AsyncIterable<Buffer> = file === '-' ? currentIo().stdin : createReadStream(file)
  const pieces: Buffer[] = []
  let bytes = 0
  try {
    for await (const piece of input) {
      bytes += piece.length
      if (bytes > MAX_FILE_MIB * 2 ** 20) throw new Error(`larger than ${MAX_FILE_MIB} MiB`)
      pieces.push(piece)
    }
  } catch (cause) {
    const { code, message } = cause as NodeJS.ErrnoException
    const reason = code === 'ENOENT' ? 'no such file' : message
    throw new Error(`--file=${file}: ${reason}; nothing was published`, { cause })
  }
  const body = Buffer.concat(pieces)
  if (isBinary || !isMarkedUtf16(body)) return body
  throw new Error(
    `--file=${file}: it is UTF-16, which filters and handlers cannot read; save it as UTF-8, or add --binary to send its bytes; nothing was published`,
  )
}

function messageOptions({ key, id, skipIfTaken, ttlMs, headers }: PubOptions): PublishOptions {
  return {
    key,
    id,
    skipIfTaken,
    ttlMs: Math.round(ttlMs) || undefined,
    headers: Object.fromEntries(headers.map(parseHeader)),
  }
}

function takenIdText({ code, ids }: IdTakenError): string {
  const advice =
    'give another --id, or add --skip-if-taken to skip it; in a queue, --header "##reuse: true" uses an id again once its job has ended, and --header "##replace: <unique token>" replaces the pending job'
  return `${code}: the id ${JSON.stringify(ids[0])} is taken by a message with other content, so nothing was published; ${advice}`
}

function parseHeader(header: string): [name: string, value: string] {
  const at = header.indexOf(':')
  return [header.slice(0, at).trim(), header.slice(at + 1).trim()]
}

/** The last is not tried, so that the publish reports why it fails. */
async function firstReachable(list: string, login: Omit<ProducerOptions, 'nsqd'>): Promise<string> {
  // The path of a socket may contain a comma.
  const addresses = list.includes('/') ? [list] : list.split(/,\s*/)
  for (const nsqd of addresses.slice(0, -1)) {
    await using producer = new Producer({ nsqd, ...login })
    producer.on('error', () => {})
    if (
      await producer.connect().then(
        () => true,
        () => false,
      )
    )
      return nsqd
  }
  return addresses.at(-1)!
}

async function publish(
  { nsqdTcpAddress, nsqdSecretFile, nsqdCaFile }: PubOptions,
  topic: string,
  bodies: readonly Buffer[],
  options: PublishOptions,
): Promise<void> {
  const login = { authSecret: readNsqdSecret(nsqdSecretFile), ...nsqdTlsOf(nsqdCaFile) }
  const nsqd = await firstReachable(nsqdTcpAddress, login)
  // The producer's default would refuse bodies that nsqd's --max-msg-size allows.
  const limits = { queueTimeoutMs: LIMIT_MS, maxMessageBytes: MAX_FILE_MIB * 2 ** 20 }
  await using producer = new Producer({ nsqd, ...login, ...limits, checkKeys: true })
  // Failures are reported by the publish itself.
  producer.on('error', () => {})
  const failure = await publishPipelined(bodies, (body) => producer.publish(topic, body, options))
  if (failure === undefined) return
  const { cause, progress } = failure
  if (cause instanceof IdTakenError && progress === undefined)
    throw new Error(takenIdText(cause), { cause })
  const reason = cause instanceof ServerError ? withLimitHint(cause.message) : cause.message
  if (progress !== undefined) throw new Error(`${reason}; ${progress}`, { cause })
  if (cause instanceof HandshakeError && cause.code === 'ERR_AUTH_REQUIRED')
    throw new Error(`${nsqd} requires a secret; use --nsqd-secret-file`, { cause })
  if (cause instanceof ServerError) throw new Error(reason, { cause })
  if (!(cause instanceof QueueTimeoutError)) throw cause
  throw new Error(`${cause.message}; is an nsqd running there? "tsq up" starts one`, { cause })
}
