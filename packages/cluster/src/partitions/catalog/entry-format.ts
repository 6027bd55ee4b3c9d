// The JSON of a catalog entry. Each field's stored name is spelled out, so that renaming a property cannot change the format.
//
// Every node rewrites entries that other versions wrote. So unlike `json.object`, these codecs keep unknown fields, and the order of
// all fields.

import type { Position } from '@tsq/broker'

import { array, type Codec } from '../../json-codec.ts'
import type { InheritedState } from '../../replication/record/owner-record.ts'
import type {
  ChannelEntry,
  Conversions,
  Layout,
  Operation,
  Partition,
  Resize,
  Restore,
  Scope,
  Setting,
  TopicEntry,
  Versioned,
} from './entry.ts'

type KeysOfUnion<T> = T extends unknown ? keyof T : never
/** The stored name, with a codec if the value is an object or a list of them. */
type Field = string | readonly [storedName: string, codec: Codec<unknown>]
type Member = [name: string, value: unknown]

function mapMembers(source: unknown, map: (...member: Member) => Member): unknown {
  return Object.fromEntries(Object.entries(source as object).map((member) => map(...member)))
}

function object<T>(fields: Readonly<Record<KeysOfUnion<T>, Field>>): Codec<T> {
  const all = Object.entries<Field>(fields).map(([property, field]) => {
    const [stored, codec] = typeof field === 'string' ? [field] : field
    return { property, stored, codec }
  })
  return {
    encode: (source) =>
      mapMembers(source, (name, value) => {
        const { stored = name, codec } = all.find(({ property }) => property === name) ?? {}
        return [stored, codec && value ? codec.encode(value) : value]
      }),
    decode: (json) =>
      mapMembers(json, (name, value) => {
        const { property = name, codec } = all.find(({ stored }) => stored === name) ?? {}
        return [property, codec && value ? codec.decode(value) : value]
      }) as T,
  }
}

function versioned<T>(codec?: Codec<T>): Codec<Versioned<T>> {
  return object<Versioned<unknown>>({
    value: codec === undefined ? 'value' : ['value', codec],
    version: 'version',
  }) as Codec<Versioned<T>>
}

const SETTING = object<Setting>({ value: 'value', version: 'version', isImplied: 'isImplied' })
const SETTINGS: Codec<unknown> = {
  encode: (all) => mapMembers(all, (name, one) => [name, SETTING.encode(one as Setting)]),
  decode: (all) => mapMembers(all, (name, one) => [name, SETTING.decode(one)]),
}

const SCOPE = {
  name: 'name',
  created: 'created',
  deleted: 'deleted',
  paused: ['paused', versioned<boolean>()],
  settings: ['settings', SETTINGS],
} as const

/**
 * Stores a setting beside `settings`, where the format has `protected` and `filter`. A stored value that
 * is older than the last deletion is dropped, since a deletion may have left it in place.
 */
function storingApart<T extends Scope>(name: string, codec: Codec<T>): Codec<T> {
  return {
    encode(scope) {
      const { [name]: setting, ...settings } = scope.settings
      if (setting === undefined) return codec.encode(scope)
      return {
        ...(codec.encode({ ...scope, settings }) as object),
        [name]: SETTING.encode(setting),
      }
    },
    decode(json) {
      const { [name]: stored, ...others } = json as Record<string, unknown>
      const scope = codec.decode(others)
      const setting = stored === undefined ? undefined : SETTING.decode(stored)
      if (setting !== undefined && setting.version > (scope.deleted ?? 0))
        scope.settings[name] = setting
      return scope
    },
  }
}

const PARTITIONS = array(
  object<Partition>({
    shard: 'shard',
    idPrefix: 'idPrefix',
    movedAt: 'movedAt',
    isDrained: 'isDrained',
    isLater: 'isLater',
  }),
)

const LAYOUT = object<Layout>({
  generation: 'generation',
  partitions: ['partitions', PARTITIONS],
  retired: ['retired', PARTITIONS],
  formerCounts: 'formerCounts',
  joinsNumbers: 'joinsNumbers',
  hadSplitNumbers: 'hadSplitNumbers',
  rekeyedAt: 'rekeyedAt',
  resize: ['resize', object<Resize>({ count: 'count', untilMs: 'untilMs', pauseMs: 'pauseMs' })],
  isRestoring: 'isRestoring',
  deleteRequests: 'deleteRequests',
})

const PLACE = object<Position>({
  kind: 'kind',
  ms: 'ms',
  id: 'id',
  name: 'name',
  publishedMs: 'publishedMs',
})

export const OPERATION = object<Operation>({
  kind: 'kind',
  channel: 'channel',
  place: ['place', PLACE],
  publishedMs: 'publishedMs',
  keepsUnread: 'keepsUnread',
})

const CHANNEL = object<ChannelEntry>({
  ...SCOPE,
  isOfTool: 'isOfTool',
  isOfFirstQueue: 'isOfFirstQueue',
})

const ENTRY = object<TopicEntry>({
  ...SCOPE,
  format: 'format',
  version: 'version',
  confirmed: 'confirmed',
  channels: ['channels', array(storingApart('filter', storingApart('protected', CHANNEL)))],
  layout: ['layout', LAYOUT],
  partitionCount: 'partitionCount',
  operations: ['operations', array(versioned(OPERATION))],
  requests: 'requests',
  outside: 'outside',
  nodeStreams: [
    'nodeStreams',
    object<InheritedState>({
      epochs: 'epochs',
      settled: 'settled',
      adoptedUpTo: 'adoptedUpTo',
      reselectedAt: 'reselectedAt',
    }),
  ],
  conversions: [
    'conversions',
    object<Conversions>({ committed: 'committed', cancelled: 'cancelled' }),
  ],
  restore: [
    'restore',
    object<Restore>({
      backup: 'backup',
      version: 'version',
      idPrefixes: 'idPrefixes',
      moves: 'moves',
      countSince: 'countSince',
      after: 'after',
    }),
  ],
})

export const TOPIC_ENTRY = storingApart('filter', storingApart('protected', ENTRY))
