import {
  type Channel,
  deadTopicName,
  doAll,
  type DeadLetterSelector,
  NotDurable,
  parseFailure,
  parseWhere,
  DeadLetterQueue,
  type Topic,
} from '@tsq/broker'
import type { ChannelName } from '@tsq/protocol'
import type { Random } from '@tsq/testing'

import { type DeadLetterOrigin, originOf } from '../model/dead-letters.ts'
import { nameIn } from '../model/message.ts'
import { DeadLetterReturn } from '../model/dead-letter-return.ts'
import { KILLED } from '../system/machine.ts'
import { CHANNELS, MAX_ATTEMPTS, type Settings, TOPICS } from '../system/settings.ts'
import type { Simulation } from '../system/simulation.ts'
import type { Operations } from './operation.ts'

const ALL = { limit: 100_000, maxBytes: 10_000 }

/** A dead letter as an operator sees it. */
interface DeadLetter extends DeadLetterOrigin {
  /** The name of the original message. */
  readonly name: string
  readonly key: string | undefined
  readonly why: string
}

/** A selection of dead letters, and the filter that requests it from nsqd. */
interface Chosen {
  readonly choice: DeadLetterSelector
  readonly deadLetters: readonly DeadLetter[]
  readonly how: string
}

const hasDeadLetters = ({ rules }: Settings): boolean =>
  Object.values(rules).some(({ maxAttempts }) => maxAttempts < Infinity)

/** Connects all clients, which requeue every message until it is dead-lettered. Returns the number of deliveries. */
async function failAll(sim: Simulation): Promise<number> {
  for (const client of sim.clients) sim.connect(client)
  await sim.settle()
  let count = 0
  for (let attempt = 0; attempt < MAX_ATTEMPTS; attempt++) {
    for (const client of sim.clients) {
      count += client.held.size
      for (const id of client.held) client.reply('REQ', id)
    }
    await sim.settle()
  }
  return count
}

/** Operations that produce and return dead letters. */
export const DEAD_LETTER_OPERATIONS: Operations = {
  'a process is killed when messages have failed': {
    weight: 5,
    appliesTo: hasDeadLetters,
    run: async (sim) => {
      const count = await failAll(sim)
      sim.kill(sim.machines[0], KILLED)
      await sim.advance(0)
      return `all clients connect and requeue ${count} deliveries, and the process is killed`
    },
  },

  'return dead letters': {
    weight: 10,
    appliesTo: hasDeadLetters,
    run: async (sim, random) => {
      const count = await failAll(sim)
      const refused = `all clients connect and requeue ${count} deliveries`
      const machine = sim.machines[0]
      const broker = machine.process?.broker
      const limited = TOPICS.filter((name) => sim.model.rulesOf(name).maxAttempts < Infinity)
      const topic = broker?.find(random.pick(limited))
      const channel = topic?.channels.get(random.pick(CHANNELS) as ChannelName)
      if (topic === undefined || channel === undefined) return refused
      const dead = broker!.find(deadTopicName(topic.name, channel.name)!)
      if (dead === undefined) return refused
      const queue = new DeadLetterQueue(dead, async (steps) => doAll(steps))
      const chosen = choose(await deadLettersOf(queue), random)
      if (chosen === undefined) return refused
      const limit = random.pick([1, 1_000])
      returnDeadLetters(sim, { topic, channel, queue, limit }, chosen)
      const description = `${refused}; an operator returns ${chosen.how}, ${limit} at most, to ${topic.name}/${channel.name}`
      if (random.chance(0.7)) return description
      sim.runSome(random.below(10))
      if (random.chance(0.5)) await sim.advance(1_500)
      sim.kill(machine, KILLED)
      await sim.advance(0)
      return `${description}, and the process is killed`
    },
  },
}

async function deadLettersOf(queue: DeadLetterQueue): Promise<DeadLetter[]> {
  const { messages, left } = await queue.list({}, ALL)
  // Too many to be listed.
  if (left > 0) return []
  return messages.map(({ id, headers, body_base64: base64 }) => {
    const body = Buffer.from(base64, 'base64')
    const actual = JSON.parse(headers!) as Record<string, string>
    const { key } = JSON.parse(body.toString()) as { key?: string }
    return { ...originOf(id, actual), name: nameIn(body), key, why: actual['##dead_why']! }
  })
}

/** Selects dead letters by id, by body, by failure reason, or all of them. */
function choose(all: readonly DeadLetter[], random: Random): Chosen | undefined {
  if (all.length === 0) return undefined
  const { id, of, name, key, why } = random.pick(all)
  const one = random.pick([id, of])
  const choices: Chosen[] = [
    { choice: {}, deadLetters: all, how: 'all dead letters' },
    {
      choice: { ids: new Set([one]) },
      deadLetters: all.filter((deadLetter) => deadLetter.id === one || deadLetter.of === one),
      how: `the dead letter of ${name}`,
    },
    {
      choice: { why: parseFailure(why) },
      deadLetters: all.filter((deadLetter) => deadLetter.why === why),
      how: `the dead letters with reason "${why}"`,
    },
  ]
  if (key !== undefined) {
    choices.push({
      choice: { where: parseWhere(`json:/key=${key}`) },
      deadLetters: all.filter((deadLetter) => deadLetter.key === key),
      how: `the dead letters with key ${key}`,
    })
  }
  return random.pick(choices)
}

function returnDeadLetters(
  sim: Simulation,
  target: { topic: Topic; channel: Channel; queue: DeadLetterQueue; limit: number },
  { choice, deadLetters }: Chosen,
): void {
  const { model } = sim
  const { topic, channel, queue, limit } = target
  const first = topic.endSequence
  const response = queue.return(topic, channel.name, choice, limit)
  const ids = Array.from({ length: topic.endSequence - first }, (_, i) =>
    topic.intake.idOf(first + i),
  )
  const wanted = Math.min(deadLetters.length, limit)
  if (model.isClean && ids.length !== wanted) {
    const what = `${ids.length} instead of ${wanted} messages went back to ${topic.name}/${channel.name}`
    model.violate('the selected dead letters are returned', what)
    return
  }
  const owner = model.channel(topic.name, channel.name)
  const deadLetterReturn = new DeadLetterReturn(
    model,
    owner,
    channel.own.epoch,
    deadLetters.slice(0, ids.length),
    ids,
  )
  sim.request(sim.machines[0], response, (taken) => deadLetterReturn.answered(taken))
  // As after a kill, a shutdown may keep the dead letters although it has republished their messages.
  response.catch((error: unknown) => {
    if (error instanceof NotDurable) owner.mayHaveExtraMessages = true
  })
}
