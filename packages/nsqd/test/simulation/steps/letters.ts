import {
  type Channel,
  deadTopicName,
  doAll,
  type LetterChoice,
  parseFailure,
  parseWhere,
  Pile,
  type Topic,
} from '@tsq/broker'
import type { ChannelName } from '@tsq/protocol'
import type { Random } from '@tsq/testing'

import { type Death, deathIn } from '../truth/letters.ts'
import { nameIn } from '../truth/message.ts'
import { Returning } from '../truth/returning.ts'
import { KILLED } from '../world/machine.ts'
import { CHANNELS, MOST_ATTEMPTS, type Settings, TOPICS } from '../world/settings.ts'
import type { World } from '../world/world.ts'
import type { Operations } from './operation.ts'

const ALL = { limit: 100_000, maxBytes: 10_000 }

/** A dead letter as an operator sees it. */
interface Letter extends Death {
  /** The name of the original message. */
  readonly name: string
  readonly key: string | undefined
  readonly why: string
}

/** A selection of dead letters, and the filter that requests it from nsqd. */
interface Chosen {
  readonly choice: LetterChoice
  readonly letters: readonly Letter[]
  readonly how: string
}

const areThere = ({ nodes, rules }: Settings): boolean =>
  nodes === 1 && Object.values(rules).some(({ maxAttempts }) => maxAttempts < Infinity)

/** Connects all clients, which requeue every message until it is dead-lettered. Returns the number of deliveries. */
async function failAll(world: World): Promise<number> {
  for (const client of world.clients) world.connect(client)
  await world.settle()
  let count = 0
  for (let attempt = 0; attempt < MOST_ATTEMPTS; attempt++) {
    for (const client of world.clients) {
      count += client.held.size
      for (const id of client.held) client.reply('REQ', id)
    }
    await world.settle()
  }
  return count
}

/** Operations that produce and return dead letters. */
export const OF_LETTERS: Operations = {
  'a process is killed when messages have failed': {
    weight: 5,
    isFor: areThere,
    run: async (world) => {
      const count = await failAll(world)
      world.kill(world.machines[0]!, KILLED)
      await world.pass(0)
      return `all clients come and refuse ${count} deliveries, and the process is killed`
    },
  },

  'return dead letters': {
    weight: 10,
    isFor: areThere,
    run: async (world, random) => {
      const count = await failAll(world)
      const refused = `all clients come and refuse ${count} deliveries`
      const machine = world.machines[0]!
      const broker = machine.process?.broker
      const mortal = TOPICS.filter((name) => world.truth.rulesOf(name).maxAttempts < Infinity)
      const topic = broker?.find(random.pick(mortal))
      const channel = topic?.channels.get(random.pick(CHANNELS) as ChannelName)
      if (topic === undefined || channel === undefined) return refused
      const dead = broker!.find(deadTopicName(topic.name, channel.name)!)
      if (dead === undefined) return refused
      const pile = new Pile(dead, async (steps) => doAll(steps))
      const chosen = choose(await lettersOf(pile), random)
      if (chosen === undefined) return refused
      const limit = random.pick([1, 1_000])
      returnLetters(world, { topic, channel, pile, limit }, chosen)
      const told = `${refused}; an operator returns ${chosen.how}, ${limit} at most, to ${topic.name}/${channel.name}`
      if (random.chance(0.7)) return told
      world.stir(random.below(10))
      if (random.chance(0.5)) await world.pass(1_500)
      world.kill(machine, KILLED)
      await world.pass(0)
      return `${told}, and the process is killed`
    },
  },
}

async function lettersOf(pile: Pile): Promise<Letter[]> {
  const { messages, left } = await pile.list({}, ALL)
  // Too many to be listed.
  if (left > 0) return []
  return messages.map(({ id, headers, body_base64: base64 }) => {
    const body = Buffer.from(base64, 'base64')
    const said = JSON.parse(headers!) as Record<string, string>
    const { key } = JSON.parse(body.toString()) as { key?: string }
    return { ...deathIn(id, said), name: nameIn(body), key, why: said['##dead_why']! }
  })
}

/** Selects dead letters by id, by body, by failure reason, or all of them. */
function choose(all: readonly Letter[], random: Random): Chosen | undefined {
  if (all.length === 0) return undefined
  const { id, of, name, key, why } = random.pick(all)
  const one = random.pick([id, of])
  const choices: Chosen[] = [
    { choice: {}, letters: all, how: 'all dead letters' },
    {
      choice: { ids: new Set([one]) },
      letters: all.filter((letter) => letter.id === one || letter.of === one),
      how: `the dead letter of ${name}`,
    },
    {
      choice: { why: parseFailure(why) },
      letters: all.filter((letter) => letter.why === why),
      how: `what died because of "${why}"`,
    },
  ]
  if (key !== undefined) {
    choices.push({
      choice: { where: parseWhere(`json:/key=${key}`) },
      letters: all.filter((letter) => letter.key === key),
      how: `the dead letters with key ${key}`,
    })
  }
  return random.pick(choices)
}

function returnLetters(
  world: World,
  asked: { topic: Topic; channel: Channel; pile: Pile; limit: number },
  { choice, letters }: Chosen,
): void {
  const { truth } = world
  const { topic, channel, pile, limit } = asked
  const first = topic.endSequence
  const answer = pile.return(topic, channel.name, choice, limit)
  const ids = Array.from({ length: topic.endSequence - first }, (_, i) =>
    topic.intake.idOf(first + i),
  )
  const wanted = Math.min(letters.length, limit)
  if (truth.isClean && ids.length !== wanted) {
    const what = `${ids.length} instead of ${wanted} messages went back to ${topic.name}/${channel.name}`
    truth.break('the letters that are meant are returned', what)
    return
  }
  const owner = truth.channel(topic.name, channel.name)
  const returning = new Returning(truth, owner, channel.epoch, letters.slice(0, ids.length), ids)
  world.ask(world.machines[0]!, answer, (taken) => returning.answered(taken))
}
