// What to write instead of an unknown flag.

import { nearest } from '@tsq/protocol'

const ADDRESS = 'nsqd-http-address nsqd-tcp-address lookupd-http-address postgres-url http-address'

/**
 * Names that other tools use, and what they may mean here, the most likely first. A meaning in angle brackets is an
 * argument. The advice is the first one that the command has.
 */
const OTHER_NAMES: readonly (readonly [names: string, meanings: string])[] = [
  [
    'url uri u host hostname server servers s address addr broker brokers broker-url b bootstrap-server bootstrap-servers broker-list endpoint redis redis-url',
    ADDRESS,
  ],
  ['port p', `base-port tcp-address ${ADDRESS}`],
  ['listen bind', 'tcp-address http-address'],
  ['node', `<node> ${ADDRESS}`],
  ['lookupd nsqlookupd', 'lookupd-http-address lookupd-tcp-address'],
  ['queue queues q topic t subject stream exchange', 'topic <topic>'],
  ['group consumer-group consumer subscription durable channel c', 'channel <channel>'],
  ['data d body payload message msg m value', '<message> <body> data data-path <data-path>'],
  ['data-dir dir directory store-dir', 'data-path data <data-path> output-dir'],
  ['job job-id id ids message-id', 'id <id> <ids>'],
  ['f filename file', '<file> file'],
  ['c conf config-file', 'config'],
  ['y f force assume-yes no-confirm confirm noinput no-input', 'yes'],
  ['o output format formatter', 'json output'],
  ['n count max max-messages number', 'limit n count'],
  ['diff plan preview check', 'dry-run'],
  ['status', 'state'],
  ['filter selector l query grep', 'where'],
  ['reason', 'why'],
  ['from-beginning from offset start all', 'since <position>'],
  ['to to-earliest to-latest to-offset to-datetime by-duration since', '<position>'],
  ['concurrency prefetch', 'max-in-flight'],
  ['H headers property', 'header'],
  ['k routing-key partition-key', 'key'],
  ['expires expiration', 'ttl'],
  ['countdown defer', 'delay'],
  ['tz timezone time-zone', 'zone'],
  ['interval', 'every'],
  ['pattern crontab schedule', 'cron'],
  ['attempts retries', 'max-attempts'],
  ['backoff', 'retry'],
  ['timeout time-limit', 'max-run-time wait'],
  ['password pass token secret creds credentials user username', 'nsqd-secret-file'],
  ['cacert ca ca-file tlsca', 'nsqd-tls-root-ca-file tls-root-ca-file'],
  ['context kubeconfig profile config', 'connection-file'],
  ['database-url db dsn', 'postgres-url'],
  ['l loglevel debug', 'log-level'],
  ['v V', 'version'],
]

/** What a command takes. */
export interface Inputs {
  readonly flags: readonly string[]
  readonly booleanFlags: readonly string[]
  readonly args?: readonly string[]
}

/** A sentence that names the right spelling, if one is likely. */
export function flagAdvice(
  name: string,
  { flags, booleanFlags, args = [] }: Inputs,
): string | undefined {
  const word = name.length === 1 ? name : name.toLowerCase().replaceAll('_', '-')
  const negated = word.replace(/^(?:no|disable)-/, '')
  if (negated !== word && booleanFlags.includes(negated)) return `write --${negated}=false`

  const inputs = [...flags, ...args.map((one) => `<${one}>`)]
  const rows = OTHER_NAMES.filter(([names]) => names.split(' ').includes(word))
  const meant = [word, `<${word}>`, ...rows.flatMap(([, meanings]) => meanings.split(' '))].find(
    (one) => inputs.includes(one),
  )
  if (meant?.startsWith('<')) return `write ${meant} as an argument, without a flag`
  if (meant !== undefined) return `write --${meant}`

  // Every letter is near to every other one.
  const likely = word.length > 2 ? nearest(word, flags) : undefined
  if (likely !== undefined) return `did you mean ${likely}?`
  const longer = flags.filter((flag) => word.length > 2 && `-${flag}`.includes(`-${word}`))
  if (longer.length === 0 || longer.length > 3) return undefined
  return `did you mean ${longer.join(' or ')}?`
}
