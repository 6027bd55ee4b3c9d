// The variables and functions of score expressions.

import {
  arithmetic,
  type FunctionDefinition,
  type Language,
  type Name,
  toMoment,
  valueAt,
} from '@tsq/expression'

import type { Activity } from '../activity/activity.ts'
import { rand, randNormal } from './random.ts'
import { STANDARD_DECAYS } from './decay.ts'
import { distance } from './distance.ts'

/** The inputs of one score. */
export interface Scored {
  readonly activity: Activity
  /** Its reactions, by kind. */
  readonly counts?: ReadonlyMap<string, number> | undefined
  /** The feed it came from, if not the one that is read. */
  readonly origin?: string | undefined
  /** Whether the feed's reader marked it. */
  readonly isSeen?: boolean
  readonly isRead?: boolean
  readonly context: ScoreContext
}

/** The inputs that all activities of one request share. */
export interface ScoreContext {
  /** The time of evaluation, in seconds since 1970. */
  readonly now: number
  /** The reader's own variables, `external.…` in the score. */
  readonly external: Readonly<Record<string, unknown>>
  /** Seeds `rand` and `rand_normal`. Below 2 ** 32. */
  readonly seed: number
}

export const REACTION_COUNTS = 'reaction_counts'

const TEXTS = ['actor', 'verb', 'object', 'target', 'type'] as const

const NAMES: ReadonlyMap<string, Name<Scored>> = new Map<string, Name<Scored>>([
  ['now', { type: 'number', isTime: true, isShared: true, read: ({ context }) => context.now }],
  ['time', { type: 'number', isTime: true, read: ({ activity }) => toMoment(activity.time) }],
  ['origin', { type: 'text', read: ({ origin = '' }) => origin }],
  ['is_seen', { type: 'number', read: ({ isSeen = false }) => Number(isSeen) }],
  ['is_read', { type: 'number', read: ({ isRead = false }) => Number(isRead) }],
  ['#seed', { type: 'number', isShared: true, read: ({ context }) => context.seed }],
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

/** Variables that depend on the feed being read, not only on the activity. */
export const PER_FEED_VARIABLES: ReadonlySet<string> = new Set(['origin', 'is_seen', 'is_read'])

const FUNCTIONS: ReadonlyMap<string, FunctionDefinition> = new Map([
  ...arithmetic,
  ...STANDARD_DECAYS,
  ['rand', rand],
  ['rand_normal', randNormal],
  ['dist', distance],
  ['to_unix_timestamp', { takes: ['moment'], givesTime: true, run: (time: number) => time }],
])

/** The last 52 bits of an id, which are random or a hash. */
function idCode(id: string): number {
  return Number.parseInt(id.replaceAll('-', '').slice(-13), 16)
}

/** @param defaults values for missing fields, and under `external` for missing variables */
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
          read: ({ context }) => valueAt(context.external, path),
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

export function isBuiltIn(name: string): boolean {
  return FUNCTIONS.has(name)
}
