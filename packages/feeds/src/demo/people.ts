// The made-up people: the same ones at every start, so that a demo that is started again goes on.

import { uniform } from '../rank/chance.ts'
import { SAYINGS, type Topic, TOPICS } from './sayings.ts'

const FIRST = (
  'amber brisk bright calm cobalt dapper dusty eager early foggy fuzzy gentle golden hazel humble inky jolly keen late lucky ' +
  'mellow mossy nimble northern opal patient plucky quiet rapid rusty salty sleepy tidy urban velvet wild windy witty yellow zesty'
).split(' ')
const SECOND = (
  'otter heron lantern kettle maple pixel anchor comet fern magpie harbor walnut badger violin cactus ferry button thistle puffin ' +
  'biscuit marble turnip compass sparrow teapot'
).split(' ')

export const MOST_PEOPLE = FIRST.length * SECOND.length

/** What a number of {@link chance} is for. */
const FAME = 1
const FOLLOWED = 2
const WORDS = 3
const NUMBER = 4
const LIKES = 5

/** The first of them are those over whose shoulders one looks. They follow many, all among the first {@link NEAR}. */
export const WATCHED = 8
export const NEAR = 200
const FOLLOWED_BY_WATCHED = 80
const LEAST_FOLLOWED = 6
const MORE_FOLLOWED = 12
/** Most are followed for their topic. */
const SHARE_OF_TOPIC = 0.5

export interface Person {
  readonly name: string
  readonly topic: Topic
  /** From 0 to 1. Few are famous. */
  readonly fame: number
  /** Those whose feeds this one sees, by their places in the list. */
  readonly follows: readonly number[]
}

/** In [0, 1), and always the same for the same numbers. */
function chance(person: number, what: number, draw = 0): number {
  return uniform(person, what, 0, draw)
}

export function makePeople(count: number): Person[] {
  const fames = Array.from({ length: count }, (_, at) => chance(at, FAME) ** 4)
  return fames.map((fame, at): Person => {
    const first = FIRST[at % FIRST.length]!
    const second = SECOND[Math.floor(at / FIRST.length)]!
    return {
      name: `${first}-${second}`,
      topic: TOPICS[at % TOPICS.length]!,
      fame,
      follows: followedBy(at, fames),
    }
  })
}

function followedBy(person: number, fames: readonly number[]): number[] {
  const isWatched = person < WATCHED
  const count = Math.min(fames.length, isWatched ? NEAR : fames.length)
  const usual = LEAST_FOLLOWED + (person % MORE_FOLLOWED)
  const wanted = Math.min(isWatched ? FOLLOWED_BY_WATCHED : usual, count - 1)
  const found = new Set<number>()
  for (let draw = 0; found.size < wanted && draw < 10_000; draw += 3) {
    const any = Math.floor(chance(person, FOLLOWED, draw) * count)
    const isOfTopic = chance(person, FOLLOWED, draw + 1) < SHARE_OF_TOPIC
    const near = any - (any % TOPICS.length) + (person % TOPICS.length)
    const other = isOfTopic && near < count ? near : any
    if (other !== person && chance(person, FOLLOWED, draw + 2) < 0.1 + fames[other]!)
      found.add(other)
  }
  return [...found]
}

/** What an application sends to the feeds. */
export interface Post {
  readonly actor: string
  readonly verb: 'post'
  readonly object: string
  readonly foreign_id: string
  readonly time: string
  readonly text: string
  readonly topic: Topic
}

/** The reactions that a post of the history has received. A few posts take off. */
export function pastReactions({ fame }: Person, timeMs: number): { like: number; comment: number } {
  const seed = Math.floor(timeMs / 1_000)
  const like = Math.floor((1 + 2 * fame) / (0.03 + chance(seed, LIKES)))
  return { like, comment: Math.floor(like * 0.4 * chance(seed, LIKES, 1)) }
}

/** @param number the person's own count of posts: the same one is the same post. */
export function makePost({ name, topic }: Person, number: number, timeMs: number): Post {
  const seed = Math.floor(timeMs / 1_000)
  const words = SAYINGS[topic]
  const saying = words[Math.floor(chance(seed, WORDS, number) * words.length)]!
  const value = 2 + Math.floor(chance(seed, NUMBER, number) * 39)
  return {
    actor: name,
    verb: 'post',
    object: `post:${name}-${number}`,
    foreign_id: `post:${name}-${number}`,
    time: new Date(timeMs).toISOString().slice(0, -1),
    text: saying.replace('#', String(value)),
    topic,
  }
}
