import type { HomeStream } from '../home/chain.ts'
import {
  HomeGone,
  type Homes,
  type HomeView,
  type Presence,
  type StoredRecord,
} from '../home/homes.ts'
import { ENTRY, RECORD_HEADER_BYTES } from '../record/record.ts'

/** What is asked of NATS. Every call throws when there is no answer. */
export interface NatsRequests {
  readonly presence: Presence
  request(
    subject: string,
    body: Uint8Array | string,
    headers?: Readonly<Record<string, string>>,
  ): Promise<Buffer>
  /**
   * For requests with many answers. The last of them is empty; it is missing when the answers broke off after some had
   * come.
   */
  requestMany(subject: string, body: string): Promise<NatsAnswer[]>
  /** Tries another server. */
  reconnect(): void
}

export interface NatsAnswer {
  /** 0 for a record. */
  readonly status: number
  readonly description: string
  readonly number: number
  readonly bytes: Buffer
}

/** JetStream refused a request. */
export class JetStreamError extends Error {
  override readonly name = 'JetStreamError'
  /** `err_code` as in NATS' documentation. */
  readonly code: number

  constructor(message: string, code: number) {
    super(message)
    this.code = code
  }
}

/** Numbers that NATS gives its errors. */
const ERROR = {
  tooFewServers: 10005,
  noMessage: 10037,
  noStream: 10059,
  notClustered: 10074,
  wrongLastSequence: 10071,
  /** The same, while another record is on its way. */
  wrongLastSequenceSoon: 10164,
} as const

const PREFIX = 'TSQ_'
const HOMES = 'tsq.home.*'
const ANY_SUBJECT = '>'
/** A server that took a record this lately is not cut off. Each node writes one every 3 s. */
const WELL_MS = 4_000

const READ_BYTES = 16 * 1024 * 1024
/** Signs of life are so short that their number must be limited too. */
const READ_RECORDS = 20_000
const NOT_FOUND = 404
const END_OF_BATCH = 204

interface ApiAnswer {
  readonly error?: { readonly err_code?: number; readonly description?: string }
}

interface StreamList extends ApiAnswer {
  readonly total: number
  readonly limit: number
  readonly streams: readonly StreamInfo[] | null
  /** Streams that nobody leads. */
  readonly missing?: readonly string[] | null
}

interface StreamInfo {
  readonly config: { readonly name: string; readonly metadata?: Readonly<Record<string, string>> }
  readonly state: {
    readonly messages: number
    readonly bytes: number
    readonly first_seq: number
    readonly last_seq: number
  }
}

interface StoredMessage extends ApiAnswer {
  readonly message: { readonly seq: number; readonly data?: string }
}

/** Homes as streams of a JetStream cluster. A home is `TSQ_<home>`, and its records have the numbers of their messages. */
export class JetStreamHomes implements Homes {
  readonly #nats: NatsRequests
  readonly #now: () => number
  /** Why the last record was not taken; empty if it was, or had lost its place. */
  error = ''
  /** When a record was last taken, of any home. */
  #takenMs = -Infinity

  constructor(nats: NatsRequests, now = () => performance.now()) {
    this.#nats = nats
    this.#now = now
  }

  get presence(): Presence {
    return this.#nats.presence
  }

  async list(): Promise<HomeView[]> {
    const views: HomeView[] = []
    let total: number | undefined
    for (let offset = 0; offset < (total ?? 1);) {
      const page = (await this.#ask('STREAM.LIST', { subject: HOMES, offset })) as StreamList
      // A home that comes or goes moves the others to other pages.
      if (total !== undefined && page.total !== total) throw new Error('homes changed meanwhile')
      total = page.total
      offset += page.limit
      const leaderless = new Set(page.missing ?? [])
      for (const { config, state } of page.streams ?? []) {
        if (leaderless.has(config.name) || !config.name.startsWith(PREFIX)) continue
        views.push(viewOf(config, state))
      }
      for (const name of leaderless) if (name.startsWith(PREFIX)) views.push(leaderlessView(name))
    }
    return views
  }

  async create(home: string, nodeId: number, key: string): Promise<void> {
    const name = PREFIX + home
    try {
      await this.#ask(`STREAM.CREATE.${name}`, {
        name,
        subjects: [recordSubject(home), ownerSubject(home)],
        retention: 'limits',
        discard: 'new',
        storage: 'file',
        num_replicas: 3,
        allow_direct: true,
        deny_delete: true,
        max_age: 0,
        max_bytes: -1,
        max_msgs: -1,
        max_consumers: -1,
        metadata: { tsq: '1', node_id: String(nodeId), key },
      })
    } catch (error) {
      const { code, message } = error as JetStreamError
      if (code !== ERROR.tooFewServers && code !== ERROR.notClustered) throw error
      const hint = 'three NATS servers with JetStream must be up and form a cluster'
      throw new JetStreamError(`${message}: ${hint}`, code)
    }
  }

  async delete(home: string): Promise<void> {
    try {
      await this.#ask(`STREAM.DELETE.${PREFIX}${home}`)
    } catch (error) {
      if ((error as JetStreamError).code !== ERROR.noStream) throw error
    }
  }

  async purge(home: string, number: number): Promise<void> {
    // NATS takes 0 for "all of them".
    if (number > 0) await this.#ask(`STREAM.PURGE.${PREFIX}${home}`, { seq: number })
  }

  stream(home: string): HomeStream {
    return {
      append: (record, last) => this.#append(home, record, last),
      firstFrom: (number) => this.#find(home, { seq: number, next_by_subj: ANY_SUBJECT }),
      reconnect: () => {
        // One home that nobody leads must not cost the others their connection.
        if (this.#now() - this.#takenMs >= WELL_MS) this.#nats.reconnect()
      },
    }
  }

  lastOwner(home: string): Promise<StoredRecord | undefined> {
    return this.#find(home, { last_by_subj: ownerSubject(home) })
  }

  async read(home: string, from: number): Promise<StoredRecord[]> {
    const wanted = { seq: Math.max(from, 1), batch: READ_RECORDS, max_bytes: READ_BYTES }
    const subject = `$JS.API.DIRECT.GET.${PREFIX}${home}`
    const answers = await this.#nats.requestMany(subject, JSON.stringify(wanted))
    const records: StoredRecord[] = []
    for (const { status, description, number, bytes } of answers) {
      if (status === 0) records.push({ number, record: bytes })
      else if (status !== END_OF_BATCH && status !== NOT_FOUND) {
        throw new JetStreamError(`NATS refuses to read ${home}: ${description}`, status)
      }
    }
    return records
  }

  async #append(home: string, record: Uint8Array, last: number): Promise<number | undefined> {
    const subject = isOfOwner(record) ? ownerSubject(home) : recordSubject(home)
    const headers = {
      'Nats-Expected-Stream': PREFIX + home,
      'Nats-Expected-Last-Sequence': String(last),
    }
    let number: number | undefined
    try {
      const answer = parse(await this.#nats.request(subject, record, headers))
      number = (answer as { readonly seq: number }).seq
      this.#takenMs = this.#now()
    } catch (error) {
      const { code, message } = error as JetStreamError
      if (code !== ERROR.wrongLastSequence && code !== ERROR.wrongLastSequenceSoon) {
        this.error = message
        throw error
      }
    }
    this.error = ''
    return number
  }

  /** Asks who leads the stream. */
  async #find(home: string, which: object): Promise<StoredRecord | undefined> {
    try {
      const found = await this.#ask(`STREAM.MSG.GET.${PREFIX}${home}`, which)
      const { seq, data = '' } = (found as StoredMessage).message
      return { number: seq, record: Buffer.from(data, 'base64') }
    } catch (error) {
      const { code, message } = error as JetStreamError
      if (code === ERROR.noMessage) return undefined
      if (code === ERROR.noStream) throw new HomeGone(message, { cause: error })
      throw error
    }
  }

  async #ask(what: string, body?: object): Promise<unknown> {
    const text = body === undefined ? '' : JSON.stringify(body)
    return parse(await this.#nats.request(`$JS.API.${what}`, text))
  }
}

function recordSubject(home: string): string {
  return `tsq.home.${home}`
}

function ownerSubject(home: string): string {
  return `tsq.owner.${home}`
}

/** Whether a term begins or ends with this record. Those have a subject of their own, under which the last one is found. */
function isOfOwner(record: Uint8Array): boolean {
  const kind = record[RECORD_HEADER_BYTES]
  return kind === ENTRY.owner || kind === ENTRY.stopped
}

/** @throws {JetStreamError} when the answer is an error. */
function parse(answer: Buffer): unknown {
  const parsed = JSON.parse(answer.toString()) as ApiAnswer
  const { error } = parsed
  if (error === undefined) return parsed
  const { description = 'unknown error', err_code: code = 0 } = error
  throw new JetStreamError(`NATS: ${description}`, code)
}

function viewOf(
  { name, metadata = {} }: StreamInfo['config'],
  state: StreamInfo['state'],
): HomeView {
  const { messages, bytes, first_seq: first, last_seq: last } = state
  return {
    home: name.slice(PREFIX.length),
    nodeId: Number(metadata['node_id']),
    key: metadata['key'] ?? '',
    // A stream that never had a message says that its first is 0.
    first: messages === 0 ? last + 1 : first,
    last,
    bytes,
    isWhole: messages === 0 || messages === last - first + 1,
    isLed: true,
  }
}

/** Little is known of a home without a leader: its name, which begins with the node's id. */
function leaderlessView(name: string): HomeView {
  const home = name.slice(PREFIX.length)
  const nodeId = Number.parseInt(home, 10)
  return { home, nodeId, key: '', first: 1, last: 0, bytes: 0, isWhole: true, isLed: false }
}
