import {
  addressList,
  connectionBytesOption,
  defineOptions,
  duration,
  integer,
  logOptions,
  type OptionsOf,
  readTextFile,
  tables,
  text,
} from '@tsq/daemon'

import { Groups } from './groups.ts'
import { parseSecrets } from './http/access.ts'
import { DEFAULT_LIMITS } from './limits.ts'

const LISTENING = 'Listening'
const QUEUE = 'Queue'
const GROUPS = 'Groups'
const STORAGE = 'Storage'
const LIMITS = 'Limits'

/** Every option of feeds: the flag, the key in the configuration file, the check and the help text. */
export const feedsOptions = defineOptions({
  ...logOptions('feeds'),

  httpAddress: text({
    flag: 'http-address',
    default: '127.0.0.1:4180',
    group: LISTENING,
    doc: 'listen here for applications: host:port, or the path of a Unix socket',
  }),
  apiSecretFile: text({
    flag: 'api-secret-file',
    default: '',
    group: LISTENING,
    doc: 'file with a line key:secret for each application, whose tokens are then asked for; without it anyone may read and write',
    check: (file) => {
      try {
        return file !== '' && parseSecrets(readTextFile(file)).size === 0
          ? 'has no secret in it'
          : undefined
      } catch (error) {
        return `can't be used: ${error instanceof Error ? error.message : String(error)}`
      }
    },
  }),
  connectionBytes: connectionBytesOption(LISTENING),

  nsqdTcpAddresses: addressList({
    flag: 'nsqd-tcp-address',
    key: 'nsqd_tcp_addresses',
    group: QUEUE,
    doc: 'an nsqd through which everything goes, host:port; 127.0.0.1:4150 if none is named',
  }),
  topicPrefix: text({
    flag: 'topic-prefix',
    default: 'feeds',
    group: QUEUE,
    doc: 'what the names of its topics begin with: feeds.activities, feeds.fanout',
    check: (prefix) =>
      /^[\w.-]{1,40}$/.test(prefix)
        ? undefined
        : 'must be 1 to 40 letters, digits, ".", "_" and "-"',
  }),

  groups: tables({
    flag: 'groups',
    group: GROUPS,
    doc: 'what the feeds of a group have in common, one [[groups]] for each: its name, its type (flat, aggregated or notification), and as aggregation which activities stand together, or as ranking by which scores they can be read, and as updates a topic that hears what comes and goes. Other groups are flat',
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
    doc: 'scores are those of the last multiple of this time, so that many readers share them; 0 for the time of each request',
  }),
  rankSessionMs: duration({
    flag: 'rank-session',
    default: 300_000,
    group: GROUPS,
    doc: 'so long after a ranked page the next one is still of the same scores',
  }),
  maxRankSessions: integer({
    flag: 'max-rank-sessions',
    default: 5_000,
    min: 1,
    group: GROUPS,
    doc: 'ranked feeds whose scores are kept for the next page; with more, the oldest session ends early',
  }),
  rankedActivities: integer({
    flag: 'ranked-activities',
    default: 500_000,
    min: 1,
    group: GROUPS,
    doc: 'activities kept in memory to rank them, each once for every feed that shows it; as many again stay for feeds that are read later',
  }),

  dataPath: text({
    flag: 'data-path',
    default: '',
    group: STORAGE,
    doc: 'folder in which feeds are kept; the current one if empty. It must exist',
  }),
  postgresUrl: text({
    flag: 'postgres-url',
    default: '',
    group: STORAGE,
    doc: 'keep feeds in this database, and not in the data path: postgres://user@host/database. A password may also stand in ~/.pgpass or PGPASSWORD',
    check: (url) =>
      url === '' || /^postgres(?:ql)?:\/\//.test(url) ? undefined : 'must begin with postgres://',
  }),
  cacheMebibytes: integer({
    flag: 'cache-size',
    default: 64,
    min: 1,
    max: 65_536,
    group: STORAGE,
    doc: 'MiB of the store that are kept in memory once they were read',
  }),

  activeDays: integer({
    flag: 'active-days',
    default: 7,
    min: 1,
    group: QUEUE,
    doc: 'so long after a feed was read it gets what is new before others',
  }),

  activityBytes: limit('activityBytes', 'max-activity-size', 'bytes of an activity as JSON'),
  targets: limit('targets', 'max-targets', "feeds in an activity's `to`"),
  customFields: limit('customFields', 'max-custom-fields', 'custom fields of an activity'),
  depth: limit('depth', 'max-depth', 'levels of objects and lists in a custom field'),
  activitiesPerAdd: limit('activitiesPerAdd', 'max-activities', 'activities in one request'),
  feedsPerAdd: limit('feedsPerAdd', 'max-feeds', 'feeds that one activity is added to at once'),
  followsPerCall: limit('followsPerCall', 'max-follows', 'follows or unfollows in one request'),
  copied: limit('copied', 'max-copied', 'activities copied when a feed is followed'),
  pageSize: limit('pageSize', 'max-page-size', 'activities in one answer'),
  timelineEntries: limit(
    'timelineEntries',
    'timeline-size',
    'activities of others that a feed keeps; the oldest go first',
  ),
  postedEntries: limit(
    'postedEntries',
    'feed-size',
    'activities added to a feed that it keeps; the oldest are removed some time later',
  ),
  variables: limit('variables', 'max-variables', 'variables with which a reader may rank a feed'),
  pushedFollowers: limit(
    'pushedFollowers',
    'pull-threshold',
    'a feed with more followers is not written to each of them, but read by them',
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
