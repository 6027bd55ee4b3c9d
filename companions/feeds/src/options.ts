import { existsSync } from 'node:fs'
import path from 'node:path'

import {
  addressList,
  allowedHostsOption,
  choice,
  connectionBytesOption,
  connectionOption,
  defineOptions,
  duration,
  integer,
  listenAddress,
  logOptions,
  nsqdCaOption,
  nsqdSecretOption,
  type OptionsOf,
  tables,
  text,
  textList,
} from '@tsq/daemon'
import { postgresUrlProblem } from '@tsq/postgres'

import { Groups } from './groups.ts'
import { originProblem } from './http/cors.ts'
import { DEFAULT_LIMITS } from './limits.ts'
import { PERMISSION_MODES } from './permissions.ts'
import { STORE_ID } from './store/keys.ts'

/** The LevelDB store, in the data path. */
export const STORE_FOLDER = 'feeds.level'

/** PostgreSQL is not asked, so it counts as empty. */
function hasLevelStore({ dataPath, postgresUrl }: Readonly<Record<string, unknown>>): boolean {
  return postgresUrl === '' && existsSync(path.resolve(dataPath as string, STORE_FOLDER))
}

const LISTENING = 'Listening'
const ACCESS = 'Access'
const QUEUE = 'Queue'
const GROUPS = 'Groups'
const STORAGE = 'Storage'
const LIMITS = 'Limits'

/** Every option of feeds: the flag, the key in the configuration file, the check and the help text. */
export const feedsOptions = defineOptions({
  ...logOptions('feeds'),

  httpAddress: listenAddress({
    flag: 'http-address',
    default: '127.0.0.1:4180',
    group: LISTENING,
    doc: 'address of the HTTP API: host:port, or the path of a Unix socket',
  }),
  realtimeAddress: listenAddress({
    flag: 'realtime-address',
    default: '',
    group: LISTENING,
    doc: 'address of the realtime (Faye) endpoint /faye, such as 127.0.0.1:4181; off if empty',
  }),
  realtimeClients: integer({
    flag: 'max-realtime-clients',
    default: 10_000,
    min: 1,
    group: LISTENING,
    doc: 'maximum number of realtime clients of this process',
  }),
  connectionBytes: connectionBytesOption(LISTENING),

  apiSecretFile: text({
    flag: 'api-secret-file',
    restricts: true,
    default: '',
    group: ACCESS,
    doc: 'file with one key:secret line per application, which makes tokens mandatory; without it anyone can read and write',
  }),
  permissions: choice({
    flag: 'permissions',
    restricts: true,
    choices: PERMISSION_MODES,
    default: 'strict',
    group: ACCESS,
    doc: 'rules for user tokens, unless a group has its own: strict keeps timelines, notifications and follow lists private to their owner; stream also lets users follow any timeline, and read any activity or reaction by its id; open lets every user read every feed',
  }),
  corsOrigins: textList({
    flag: 'cors-origin',
    key: 'cors_origins',
    group: ACCESS,
    doc: 'origin whose pages may call the API and realtime, such as https://app.example.com, or * for all; changes --permissions=open to stream',
    check: (origins) => origins.map(originProblem).find(Boolean),
  }),
  allowedHosts: allowedHostsOption(ACCESS),

  nsqdTcpAddresses: addressList({
    flag: 'nsqd-tcp-address',
    key: 'nsqd_tcp_addresses',
    group: QUEUE,
    doc: 'nsqd that queues commands and fan-out jobs, host:port; 127.0.0.1:4150 if none is given',
  }),
  nsqdSecretFile: { ...nsqdSecretOption({ group: QUEUE }), isKeyShared: true },
  nsqdCaFile: nsqdCaOption({ group: QUEUE }),
  connectionFile: connectionOption({
    group: QUEUE,
    uses: [
      {
        addresses: ['nsqd-tcp-address'],
        byDefault: ({ nsqdTcp }) => nsqdTcp,
        logins: ['nsqd-secret-file', 'nsqd-tls-root-ca-file'],
      },
    ],
  }),
  topicPrefix: text({
    flag: 'topic-prefix',
    default: 'feeds',
    group: QUEUE,
    doc: 'prefix of the topic names, as in feeds.activities and feeds.fanout.high',
    check: (prefix) =>
      /^[\w.-]{1,40}$/.test(prefix)
        ? undefined
        : 'must be 1 to 40 letters, digits, ".", "_" and "-"',
  }),
  adoptedStores: textList({
    flag: 'adopt-store',
    key: 'adopted_stores',
    group: QUEUE,
    doc: 'id of a lost store whose queued writes are applied to this one, as named by the error that stopped tsq feeds',
    check: (ids) =>
      ids.every((id) => STORE_ID.test(id)) ? undefined : 'must be 16 hexadecimal digits',
  }),
  activeDays: integer({
    flag: 'active-days',
    default: 7,
    min: 1,
    group: QUEUE,
    doc: 'feeds read within this many days get high-priority fan-out',
  }),

  groups: tables({
    flag: 'groups',
    restricts: (written) => [written].flat().some((group) => 'permissions' in Object(group)),
    group: GROUPS,
    doc: 'one [[groups]] table per feed group, with its name, type (flat, aggregated or notification), aggregation template, ranking methods, updates topic and permissions. Other groups are flat',
    check: (given) => {
      try {
        void new Groups(given)
        return undefined
      } catch (error) {
        return (error as Error).message
      }
    },
  }),
  rankGranularityMs: duration({
    flag: 'rank-granularity',
    default: 60_000,
    group: GROUPS,
    doc: "round a score's current time up to a multiple of this, so that readers share scores; 0 for exact times",
  }),
  rankSessionMs: duration({
    flag: 'rank-session',
    default: 300_000,
    group: GROUPS,
    doc: 'how long the order of a ranked page is kept for its next page',
  }),
  maxRankSessions: integer({
    flag: 'max-rank-sessions',
    default: 5_000,
    min: 1,
    group: GROUPS,
    doc: 'maximum number of ranked orders kept for paging; the least recently used is dropped first',
  }),
  rankedActivities: integer({
    flag: 'ranked-activities',
    default: 500_000,
    min: 1,
    group: GROUPS,
    doc: 'maximum number of activities in memory for ranking, counted once per feed; up to the same number are also cached for later reads',
  }),

  dataPath: text({
    flag: 'data-path',
    default: '',
    group: STORAGE,
    doc: 'existing directory for the LevelDB store; the current directory if empty',
    findsData: hasLevelStore,
  }),
  postgresUrl: text({
    flag: 'postgres-url',
    default: '',
    group: STORAGE,
    doc: 'use this PostgreSQL database as the store, which several processes can share: postgres://user@host/database. The password may be in ~/.pgpass or PGPASSWORD',
    check: postgresUrlProblem,
    findsData: hasLevelStore,
  }),
  cacheMebibytes: integer({
    flag: 'cache-size',
    default: 64,
    min: 1,
    max: 65_536,
    group: STORAGE,
    doc: 'MiB for caching reads from the store; the cache of enriched activities may use another 50% of this',
  }),

  activityBytes: limit(
    'activityBytes',
    'max-activity-size',
    'maximum bytes of an activity as JSON',
  ),
  recordBytes: limit(
    'recordBytes',
    'max-data-size',
    'maximum bytes of the data of a user, collection entry or reaction as JSON',
  ),
  targets: limit('targets', 'max-targets', "maximum number of feeds in an activity's `to`"),
  customFields: limit(
    'customFields',
    'max-custom-fields',
    'maximum number of custom fields of an activity',
  ),
  depth: limit('depth', 'max-depth', 'maximum nesting of objects and lists in a custom field'),
  activitiesPerAdd: limit(
    'activitiesPerAdd',
    'max-activities',
    'maximum number of activities in one request',
  ),
  feedsPerAdd: limit(
    'feedsPerAdd',
    'max-feeds',
    'maximum number of feeds in one add_to_many request',
  ),
  followsPerCall: limit(
    'followsPerCall',
    'max-follows',
    'maximum number of follows or unfollows in one request',
  ),
  copied: limit('copied', 'max-copied', 'maximum number of activities copied by a follow'),
  pageSize: limit('pageSize', 'max-page-size', 'maximum number of activities in one response'),
  timelineEntries: limit(
    'timelineEntries',
    'timeline-size',
    'number of activities from followed feeds that a feed keeps; the oldest are dropped',
  ),
  postedEntries: limit(
    'postedEntries',
    'feed-size',
    'number of its own activities that a feed keeps; the oldest are removed in the background',
  ),
  variables: limit(
    'variables',
    'max-variables',
    'maximum number of ranking variables in one request',
  ),
  pushedFollowers: limit(
    'pushedFollowers',
    'pull-threshold',
    'feeds with more followers than this are merged at read time instead of fanned out',
  ),
})

function limit(
  name: keyof typeof DEFAULT_LIMITS,
  flag: string,
  doc: string,
): ReturnType<typeof integer> {
  return integer({ flag, default: DEFAULT_LIMITS[name], min: 1, group: LIMITS, doc })
}

export type FeedsOptions = OptionsOf<typeof feedsOptions>

/** Checks combinations of options, and returns the errors. */
export function feedsRules({ corsOrigins, apiSecretFile }: FeedsOptions): string[] {
  return corsOrigins.includes('*') && apiSecretFile === ''
    ? ['--cors-origin=* needs --api-secret-file, or any website could read and write all feeds']
    : []
}

/** Likely mistakes that do not prevent a start. */
export function feedsWarnings({ groups, dataPath, postgresUrl }: FeedsOptions): string[] {
  const warnings = groups
    .filter(({ type = 'flat', aggregation }) => type === 'flat' && aggregation !== undefined)
    .map(
      ({ name }) =>
        `group ${String(name)} is flat, so its aggregation has no effect; set type to aggregated or notification`,
    )
  if (dataPath === '') return warnings
  if (postgresUrl !== '') warnings.push('--data-path has no effect with --postgres-url')
  else if (!existsSync(dataPath))
    warnings.push(`--data-path=${dataPath} does not exist; creating it with an empty store`)
  return warnings
}
