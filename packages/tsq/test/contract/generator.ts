// Writes the script of a seed. It knows nothing of setups, and predicts no answer.
//
// Faults and retries take different times in each setup. So nothing in a script ends by itself: delays,
// holds and the memory of ids last for hours, and messages are delivered only by steps that ask for it.

import type { SettingsChange } from '@tsq/admin/api'
import { Random } from '@tsq/testing'

import { withChildren } from './children.ts'
import { withFilters } from './filters.ts'
import { withResults } from './results.ts'
import { type Data, MAIN_CHANNEL, type NewMessage, type Script, type Step } from './script.ts'

const IDS = ['a', 'b', 'c', 'd', 'e', 'f']
const KEYS = ['ann', 'bob', 'cyd']
const OTHER_CHANNELS = ['audit', 'mail']
const STATES = ['pending', 'waiting', 'delayed', 'running', 'dead', 'finished'] as const
const STEPS = 32

type Choice = readonly [weight: number, draw: () => Step | Step[]]

export function scriptOf(seed: number): Script {
  return withChildren(withResults(withFilters(new Generator(seed).script())))
}

class Generator {
  readonly #seed: number
  readonly #random: Random
  readonly #isQueue: boolean
  readonly #hasHistory: boolean
  readonly #hasLimits: boolean
  readonly #keys: readonly string[]
  /** Whether an id may be used with several keys. */
  readonly #mixesKeys: boolean
  #count = 0

  constructor(seed: number) {
    const random = new Random(seed)
    this.#seed = seed
    this.#random = random
    this.#isQueue = seed % 3 !== 0
    this.#hasHistory = random.chance(this.#isQueue ? 0.3 : 0.8)
    this.#hasLimits = random.chance(this.#isQueue ? 0.2 : 0.5)
    this.#keys = random.chance(this.#hasLimits ? 0.6 : 0.1) ? KEYS.slice(0, 1) : KEYS
    this.#mixesKeys = random.chance(0.3)
  }

  script(): Script {
    const random = this.#random
    // Each script leaves out some kinds of call, so that the others meet more often.
    const [adds, ...others] = this.#isQueue ? this.#queueCalls() : this.#topicCalls()
    const optional = [...others, ...this.#operatorCalls(), ...this.#historyCalls()]
    const choices = [adds!, ...optional.filter(() => random.chance(0.7)), ...this.#faults()]
    const calls = Array.from({ length: STEPS }, () => random.weighted(choices)()).flat()
    return {
      seed: this.#seed,
      orderBy: random.pick([undefined, 'key', 'json:/key'] as const),
      settings: this.#settings(),
      partitions: this.#isQueue && random.chance(0.6) ? undefined : random.pick([1, 2, 3, 6]),
      steps: [...this.#opening(), ...calls, ...this.#closing()],
    }
  }

  #settings(): SettingsChange {
    const random = this.#random
    return {
      retry: '2h..2h',
      dedupe_for: '1d',
      ...(!this.#isQueue && { dedupe_by: 'id', track_ids: random.chance(0.6), max_delay: '1d' }),
      ...(!this.#isQueue && { max_attempts: 2 }),
      ...(this.#hasHistory && { retain_for: '7d' }),
      ...(this.#hasLimits && { max_depth: random.between(2, 5) }),
      ...(random.chance(0.5) && { keep_finished: '1d' }),
      ...(random.chance(0.15) && { fair_by: 'json:/key' }),
    }
  }

  #opening(): Step[] {
    if (!this.#isQueue)
      return [{ call: 'createTopic' }, { call: 'createChannel', channel: MAIN_CHANNEL }]
    const declare: Step = { call: 'declare', attempts: 2, version: 1 }
    return this.#random.chance(0.15) ? [{ call: 'runSchedule' }, declare] : [declare]
  }

  /** Reads and delivers what is left, so that no earlier difference stays hidden. */
  #closing(): Step[] {
    const lists = [MAIN_CHANNEL, ...OTHER_CHANNELS].map((channel): Step => ({
      call: 'listMessages',
      channel,
    }))
    const delivery: Step[] = this.#isQueue
      ? (['endJobs', 'resume', 'endHold', 'work', 'counts'] as const).map((call) => ({ call }))
      : [{ call: 'consume', channel: MAIN_CHANNEL }]
    const finds = IDS.map((id): Step => ({ call: this.#isQueue ? 'find' : 'findMessage', id }))
    return [...lists, { call: 'unpauseTopic' }, ...delivery, ...finds]
  }

  #queueCalls(): Choice[] {
    const random = this.#random
    return [
      [20, () => ({ call: 'add', message: this.#job() })],
      [3, () => ({ call: 'addBulk', messages: [this.#job(), this.#job(), this.#job()] })],
      [8, () => ({ call: 'find', id: this.#id() })],
      [6, () => ({ call: 'cancel', id: this.#id() })],
      [5, () => this.#update()],
      [4, () => ({ call: 'promote', id: this.#id() })],
      [7, () => ({ call: random.pick(['retry', 'drop', 'rerun'] as const), id: this.#id() })],
      [4, () => this.#list()],
      [3, () => ({ call: 'counts' })],
      [3, () => ({ call: random.pick(['pause', 'resume', 'resume', 'isPaused'] as const) })],
      [2, () => ({ call: random.pick(['hold', 'endHold', 'endHold'] as const) })],
      [3, () => ({ call: 'declare', attempts: random.between(1, 3), version: random.below(3) })],
      [8, () => ({ call: 'work' })],
      [5, () => ({ call: random.pick(['startJobs', 'endJobs'] as const) })],
      [5, () => this.#outbox()],
      // A run that finds its topic full is retried on a timer.
      [this.#hasLimits ? 0 : 1, () => ({ call: 'runSchedule' })],
    ]
  }

  #topicCalls(): Choice[] {
    const random = this.#random
    return [
      [25, () => ({ call: 'publish', message: this.#message(0.5) })],
      [12, () => ({ call: 'consume', channel: this.#channel() })],
      [4, () => ({ call: 'replaceMessage', message: this.#message(0) })],
      [5, () => ({ call: 'findMessage', id: this.#id() })],
      [5, () => ({ call: 'cancelMessage', id: this.#id() })],
      [3, () => ({ call: 'promoteMessage', id: this.#id() })],
      [4, () => this.#onChannel('countMessages', 'listMessages')],
      [3, () => this.#onChannel('pauseChannel', 'unpauseChannel', 'unpauseChannel')],
      [2, () => ({ call: 'copyChannel', channel: random.pick(OTHER_CHANNELS) })],
    ]
  }

  #operatorCalls(): Choice[] {
    const random = this.#random
    return [
      [4, () => this.#set()],
      [1, () => ({ call: 'createChannel', channel: random.pick(OTHER_CHANNELS) })],
      [1, () => ({ call: 'deleteChannel', channel: random.pick(OTHER_CHANNELS) })],
      [2, () => this.#onChannel('emptyChannel')],
      [2, () => this.#onChannel('returnDead', 'dropDead')],
      [1, () => this.#onChannel('channelSettings')],
      [1, () => ({ call: 'listChannels' })],
      [2, () => ({ call: random.pick(['pauseTopic', 'unpauseTopic', 'unpauseTopic'] as const) })],
    ]
  }

  /** Without `retain_for`, what a replay finds depends on when segments are deleted. */
  #historyCalls(): Choice[] {
    if (!this.#hasHistory) return []
    const random = this.#random
    const position = (): string =>
      random.pick(['beginning', '7d', '7d', 'end', `id:${this.#id()}`, `channel:${MAIN_CHANNEL}`])
    const seek = (): Step[] => {
      const channel = this.#channel()
      const keepUnread = this.#sometimes(0.2, true)
      return [
        { call: 'seek', channel, position: position(), keepUnread },
        { call: 'countMessages', channel },
      ]
    }
    const other = (): string => random.pick(OTHER_CHANNELS)
    return [
      [5, seek],
      [2, () => ({ call: 'createChannel', channel: other(), from: position() })],
      [3, () => ({ call: 'consume', channel: other(), from: random.pick(['beginning', '7d']) })],
    ]
  }

  #faults(): Choice[] {
    const random = this.#random
    const ways = ['stop', 'kill', 'fail'] as const
    return [
      [4, () => ({ call: 'nodeDown', node: random.below(3), how: random.pick(ways) })],
      [3, () => ({ call: 'nodeUp' })],
    ]
  }

  #set(): Step {
    const random = this.#random
    if (random.chance(0.2)) {
      const ofTopic = [{ dedupe_count: random.pick([1_000, 5_000]) }, { dedupe_for: '12h' }]
      return { call: 'set', settings: random.pick<SettingsChange>(ofTopic) }
    }
    const limits = [
      { max_depth: random.pick([2, 4, null]) },
      { when_full: random.pick(['refuse', 'drop_oldest']) },
      { max_dead: 1 },
    ]
    const settings = random.pick<SettingsChange>([
      { max_attempts: random.pick([1, 3, null]) },
      { protected: random.chance(0.6) },
      { priorities: random.chance(0.5) },
      // The valid half of a refused change must not take effect.
      { max_attempts: 1, rate: 'fast' },
      ...(this.#hasLimits ? limits : []),
    ])
    return { call: 'set', settings, channel: this.#sometimes(0.5, this.#channel()) }
  }

  /** Rows are written, some calls meet them in the outbox, and the relay publishes them. */
  #outbox(): Step[] {
    const random = this.#random
    const message = this.#job()
    const { id } = message
    const row: Step = random.chance(0.6)
      ? { call: 'addInTransaction', message }
      : { call: 'cancelInTransaction', id, key: message.data.key }
    const meeting: Step = random.chance(0.3)
      ? { call: 'add', message: { id, data: this.#data(id) } }
      : { call: random.pick(['find', 'cancel', 'promote'] as const), id }
    return [row, ...(random.chance(0.4) ? [meeting] : []), { call: 'relay' }, { call: 'find', id }]
  }

  #update(): Step {
    const id = this.#id()
    return this.#random.chance(0.6)
      ? { call: 'update', id, data: this.#data(id) }
      : { call: 'update', id, isDelayed: this.#random.chance(0.5) }
  }

  #list(): Step {
    const random = this.#random
    const key = this.#sometimes(0.2, random.pick(this.#keys))
    return { call: 'list', state: random.pick(STATES), limit: random.pick([1, 2, 100]), key }
  }

  #job(): NewMessage {
    const message = this.#message(0.15)
    return this.#random.weighted<NewMessage>([
      [12, message],
      [4, { ...message, replace: true }],
      [2, { ...message, replace: 'after' }],
      [2, { ...message, reuseId: true }],
    ])
  }

  /** @param freshChance how often it has an id that no other step uses. */
  #message(freshChance: number): NewMessage {
    const id = this.#random.chance(freshChance) ? `only-${this.#count}` : this.#id()
    return { id, data: this.#data(id), isDelayed: this.#sometimes(0.25, true) }
  }

  #data(id: string): Data {
    const random = this.#random
    const usual = this.#mixesKeys ? undefined : this.#keys[IDS.indexOf(id) % this.#keys.length]
    const does = this.#sometimes(0.3, random.pick(['throw', 'reject', 'reject'] as const))
    // In alphabetical order, as Go writes them.
    return { does, key: usual ?? random.pick(this.#keys), n: ++this.#count }
  }

  #onChannel<Call extends string>(...calls: Call[]): { call: Call; channel: string } {
    return { call: this.#random.pick(calls), channel: this.#channel() }
  }

  #id(): string {
    return this.#random.pick(IDS)
  }

  #channel(): string {
    return this.#random.chance(0.8) ? MAIN_CHANNEL : this.#random.pick(OTHER_CHANNELS)
  }

  #sometimes<T>(chance: number, value: T): T | undefined {
    return this.#random.chance(chance) ? value : undefined
  }
}
