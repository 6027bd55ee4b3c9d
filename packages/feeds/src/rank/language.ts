// What a score may name and call.

import {
  arithmetic,
  type FunctionDefinition,
  type Language,
  type Name,
  toMoment,
  valueAt,
} from '@tsq/expression'

import type { Activity } from '../activity/activity.ts'
import { rand, randNormal } from './chance.ts'
import { STANDARD_DECAYS } from './decay.ts'
import { distance } from './distance.ts'

/** All that one score depends on. */
export interface Scored {
  readonly activity: Activity
  /** Its reactions, by kind. */
  readonly counts?: ReadonlyMap<string, number> | undefined
  /** The feed it came from, if not the one that is read. */
  readonly origin?: string | undefined
  /** Whether the feed's reader marked it. */
  readonly isSeen?: boolean
  readonly isRead?: boolean
  readonly asked: Asked
}

/** What is the same for all activities of one reading. */
export interface Asked {
  /** The scores are those of this time, in seconds since 1970. */
  readonly now: number
  /** The reader's own variables, `external.…` in the score. */
  readonly external: Readonly<Record<string, unknown>>
  /** Below 2 ** 32. What `rand` gives depends on it. */
  readonly seed: number
}

export const REACTION_COUNTS = 'reaction_counts'

const TEXTS = ['actor', 'verb', 'object', 'target', 'type'] as const

const NAMES: ReadonlyMap<string, Name<Scored>> = new Map<string, Name<Scored>>([
  ['now', { type: 'number', isTime: true, isShared: true, read: ({ asked }) => asked.now }],
  ['time', { type: 'number', isTime: true, read: ({ activity }) => toMoment(activity.time) }],
  ['origin', { type: 'text', read: ({ origin = '' }) => origin }],
  ['is_seen', { type: 'number', read: ({ isSeen = false }) => Number(isSeen) }],
  ['is_read', { type: 'number', read: ({ isRead = false }) => Number(isRead) }],
  ['#seed', { type: 'number', isShared: true, read: ({ asked }) => asked.seed }],
  ['#id', { type: 'number', read: ({ activity }) => idCode(activity.id) }],
  ...TEXTS.map((key): [string, Name<Scored>] => [
    key,
    {
      type: 'text',
      read: ({ activity }) => {
        const value = activity[key]
        return typeof value === 'string' ? value : ''
      },
    },
  ]),
])

/** Names whose values belong to an activity in one feed, and not to the activity. */
export const OF_THE_FEED: ReadonlySet<string> = new Set(['origin', 'is_seen', 'is_read'])

const FUNCTIONS: ReadonlyMap<string, FunctionDefinition> = new Map([
  ...arithmetic,
  ...STANDARD_DECAYS,
  ['rand', rand],
  ['rand_normal', randNormal],
  ['dist', distance],
  ['to_unix_timestamp', { takes: ['moment'], givesTime: true, run: (time: number) => time }],
])

/** A number that stands for an id: the last 52 bits of it, which are chance or a hash. */
export function idCode(id: string): number {
  return Number.parseInt(id.replaceAll('-', '').slice(-13), 16)
}

/** @param defaults values for what an activity, or the reader, lacks; those of the reader under `external` */
export function scoreLanguage(
  functions: ReadonlyMap<string, FunctionDefinition>,
  defaults: unknown,
): Language<Scored> {
  return {
    names: NAMES,
    functions: new Map([...FUNCTIONS, ...functions]),
    paths: new Map([
      [
        'external',
        (path: readonly string[]): Name<Scored> => ({
          type: 'any',
          isShared: true,
          read: ({ asked }) => valueAt(asked.external, path),
          otherwise: valueAt(defaults, ['external', ...path]),
        }),
      ],
      [
        REACTION_COUNTS,
        (path: readonly string[]): Name<Scored> => ({
          type: 'any',
          // An application may keep the counts in a custom field of this name instead.
          read: ({ activity, counts }) =>
            counts?.get(path.join('.')) ?? valueAt(activity[REACTION_COUNTS], path),
          otherwise: valueAt(defaults, [REACTION_COUNTS, ...path]) ?? 0,
        }),
      ],
      [
        '',
        (path: readonly string[]): Name<Scored> => ({
          type: 'any',
          read: ({ activity }) => valueAt(activity, path),
          otherwise: valueAt(defaults, path),
        }),
      ],
    ]),
  }
}

/** Whether the language has a function of this name already. */
export function isBuiltIn(name: string): boolean {
  return FUNCTIONS.has(name)
}
