// The simulated users. They are deterministic, so that a restarted demo continues with its stored data.

import { uniform } from '../rank/random.ts'
import { POST_TEXTS, type Topic, TOPICS } from './post-texts.ts'

const FIRST = (
  'amber brisk bright calm cobalt dapper dusty eager early foggy fuzzy gentle golden hazel humble inky jolly keen late lucky ' +
  'mellow mossy nimble northern opal patient plucky quiet rapid rusty salty sleepy tidy urban velvet wild windy witty yellow zesty'
).split(' ')
const SECOND = (
  'otter heron lantern kettle maple pixel anchor comet fern magpie harbor walnut badger violin cactus ferry button thistle puffin ' +
  'biscuit marble turnip compass sparrow teapot'
).split(' ')

export const MAX_PEOPLE = FIRST.length * SECOND.length

/** Each use of {@link seededRandom} has its own stream. */
const POPULARITY = 1
const FOLLOWED = 2
const WORDS = 3
const NUMBER = 4
const LIKES = 5

/** The page offers the timelines of this many users. They follow many others, all among the first {@link NEAR}. */
export const WATCHED = 8
export const NEAR = 200
const FOLLOWED_BY_WATCHED = 80
const MIN_FOLLOWED = 6
const MORE_FOLLOWED = 12
/** The share of follows that are drawn from the user's own topic. */
const SHARE_OF_TOPIC = 0.5

export interface Person {
  readonly name: string
  readonly topic: Topic
  /** From 0 to 1. Few are famous. */
  readonly fame: number
  /** The indexes of the users that this one follows. */
  readonly follows: readonly number[]
}

/** A number in [0, 1) that depends only on the arguments. */
function seededRandom(person: number, what: number, draw = 0): number {
  return uniform(person, what, 0, draw)
}

export function makePeople(count: number): Person[] {
  const fames = Array.from({ length: count }, (_, at) => seededRandom(at, POPULARITY) ** 4)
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
  const usual = MIN_FOLLOWED + (person % MORE_FOLLOWED)
  const wanted = Math.min(isWatched ? FOLLOWED_BY_WATCHED : usual, count - 1)
  const found = new Set<number>()
  for (let draw = 0; found.size < wanted && draw < 10_000; draw += 3) {
    const any = Math.floor(seededRandom(person, FOLLOWED, draw) * count)
    const isOfTopic = seededRandom(person, FOLLOWED, draw + 1) < SHARE_OF_TOPIC
    const near = any - (any % TOPICS.length) + (person % TOPICS.length)
    const other = isOfTopic && near < count ? near : any
    if (other !== person && seededRandom(person, FOLLOWED, draw + 2) < 0.1 + fames[other]!)
      found.add(other)
  }
  return [...found]
}

/** The activity that is sent for a post. */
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
  const like = Math.floor((1 + 2 * fame) / (0.03 + seededRandom(seed, LIKES)))
  return { like, comment: Math.floor(like * 0.4 * seededRandom(seed, LIKES, 1)) }
}

/** @param number identifies the post among those of its author. */
export function makePost({ name, topic }: Person, number: number, timeMs: number): Post {
  const seed = Math.floor(timeMs / 1_000)
  const words = POST_TEXTS[topic]
  const template = words[Math.floor(seededRandom(seed, WORDS, number) * words.length)]!
  const value = 2 + Math.floor(seededRandom(seed, NUMBER, number) * 39)
  return {
    actor: name,
    verb: 'post',
    object: `post:${name}-${number}`,
    foreign_id: `post:${name}-${number}`,
    time: new Date(timeMs).toISOString().slice(0, -1),
    text: template.replace('#', String(value)),
    topic,
  }
}
