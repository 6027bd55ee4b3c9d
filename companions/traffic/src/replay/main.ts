// `tsq replay`: sends recorded traffic again.

import { connectionOption, defineOptions, type Option } from '@tsq/daemon'
import { argument, defineVerb, repeated, UsageError, type Verb } from '@tsq/daemon/command'

import { ignoreOtherProtocol, ignoreOtherSources } from '../pipeline/options.ts'
import { safely, withSafeErrors } from '../show/safe-text.ts'
import { compareOptions, httpReplayOptions } from './http/options.ts'
import { REQUEST_KEYS, requestKeyFor } from './http/sample-key.ts'
import { isUrl } from './http/targets.ts'
import { replayOptions, type ReplayValues } from './options.ts'
import { replayPublishes } from './nsq/main.ts'
import { keyReaderFor, SAMPLE_KEYS } from './sampling.ts'
import { ExchangeSource } from './source/exchange-source.ts'
import type { ClientOptions } from './target/reach.ts'
import { parseTarget } from './target/targets.ts'

/** The parser of `--producer-opt`. It belongs to NSQ's tools, which this package does not import. */
export interface ClientFlags<Given> {
  readonly clientOptions: (spec: { readonly flag: string; readonly doc: string }) => Option<Given>
  readonly connectionOptionsOf: (given: Given) => ClientOptions
}

export function defineReplay<Given>(flags: ClientFlags<Given>): Verb {
  const producerOpt = flags.clientOptions({
    flag: 'producer-opt',
    doc: 'client option for the targets as key,value, such as tls_v1 or auth_secret,SECRET',
  })
  const connectionFile = connectionOption({
    uses: [{ addresses: ['to', 'lookupd-http-address'], logins: ['producer-opt'] }],
  })
  return defineVerb({
    options: defineOptions({ ...replayOptions, producerOpt, connectionFile }),
    args: {
      file: repeated(argument('recordings or captures, merged by time; - for standard input'), 0),
    },
    examples: [
      'monday.tsqrec --to=staging:4150 --speed=10',
      '--live --to=staging:4150 --sample=10% --sample-key=body.json.user',
      `monday.tsqrec --to=staging:4150 --middleware='python3 scrub.py'`,
      `shop.tsqrec --to=http://staging:8080 --correlate --compare --ignore='**.updated_at' --html=report.html`,
      'shop.tsqrec --to=http://new:8080 --baseline=http://current:8080 --second-baseline=http://current:8081 --correlate --compare-header=all --strict --accept-unreplayable',
    ],
    notes: [
      'Each publish is scheduled relative to the start of the replay, so delays do not accumulate. While a target is down, publishes are retried; those that may have arrived before count as `maybe twice`. The exit code is 0 only if every publish was acknowledged and, with `--strict`, the [input is complete](../../guides/companions/capturing.md).',
      'With `--state`, repeating the command resumes it. After a kill, the last second may be published twice.',
      '`--live` mirrors publishes to the local nsqd with a delay of three seconds. Publishes more than ten seconds late are dropped and counted, and publishes to the target itself are skipped.',
      'Publishing to an nsqd that the recording came from requires `--same-cluster`. To redeliver messages that a topic still has, use `tsq channel seek` instead.',
      "`--producer-opt` takes the same options as in NSQ's tools, except that `client_id` is ignored.",
      'With a URL in `--to`, an HTTP recording or `--protocol=http`, it [replays HTTP requests](../../guides/companions/test-a-new-version.md), and the flags for publishes apply to requests. A request that may have arrived is never sent again. The exit code is 0 only if every request was answered and `--compare` found no difference. With `--strict`, it is also 1 if something [could not be compared](../traffic.md#what-is-not-compared).',
      'SIGINT waits for outstanding responses; a second SIGINT gives up on them after one second.',
    ],
    run({ options, args: { file: files }, ignore, warn }) {
      const values = {
        ...options,
        isCompared: options.isCompared || options.baseline !== '',
        isCorrelated: options.isCorrelated || options.links.length > 0,
      }
      const problem = problemOf(values, files)
      if (problem !== undefined) throw new UsageError(problem)
      ignoreOtherSources(files, values.proxy, ignore)
      return withSafeErrors(async () => {
        const hasUrl = values.targets.some((target) => isUrl(parseTarget(target).address))
        const isHttp = values.protocol === 'http' || hasUrl || (await ExchangeSource.isIn(files))
        const mismatch = isHttp ? httpProblemOf(values) : nsqProblemOf(values)
        if (mismatch !== undefined) throw new UsageError(mismatch)
        if (!isHttp) {
          ignore(['maxBodyBytes', ...Object.keys(httpReplayOptions)], 'without --protocol=http')
          const client = flags.connectionOptionsOf(values.producerOpt)
          return replayPublishes(values, files, client, safely(warn))
        }
        ignoreOtherProtocol('http', ignore)
        ignore(
          ['deferred', 'included', 'targetApis', 'producerOpt', 'connectionFile'],
          'with --protocol=http',
        )
        if (!values.isCompared) ignore(Object.keys(compareOptions), 'without --compare')
        if (values.isDryRun) ignore(['html'], 'with --dry-run')
        const { replayHttp } = await import('./http/main.ts')
        return replayHttp(values, files, safely(warn))
      })
    },
  })
}

function problemOf(values: ReplayValues, words: readonly string[]): string | undefined {
  const { isLive, isDryRun, targets, lookupdHttpAddresses, state, rounds, speed } = values
  if (isLive && words.length > 0) return `--live takes no recording, but got ${words[0]}`
  if (!isLive && words.length === 0) {
    return 'give a recording or --live; to redeliver messages that a topic still has, use "tsq channel seek"'
  }
  if (isLive && (isDryRun || state !== '' || rounds > 1 || speed !== 1)) {
    return '--dry-run, --state, --loop and --speed cannot be used with --live'
  }
  if (rounds > 1 && words.includes('-')) return '--loop cannot be used with standard input'
  if (values.sampleKey !== '' && values.sample === 1)
    return '--sample-key needs a --sample below 100%'
  if (values.middleware !== '' && state !== '') {
    return '--state cannot be used with --middleware, whose output may differ between runs'
  }
  if (values.acceptsUnreplayable && values.baseline === '')
    throw new UsageError(
      '--accept-unreplayable needs --baseline, which shows what cannot be replayed',
    )
  if (values.secondBaseline !== '' && values.baseline === '')
    return '--second-baseline needs --baseline'
  if (values.feedsResponses && values.middleware === '')
    return '--middleware-responses needs --middleware'
  if (values.targetApis.length > 0 && values.targetApis.length !== targets.length)
    return '--to-http needs one address for each --to'
  const targetKinds = Number(targets.length > 0) + Number(lookupdHttpAddresses.length > 0)
  if (targetKinds === 0 && !isDryRun) {
    return 'missing target: give --to=host:port, --lookupd-http-address=host:port, or --to=URL for HTTP'
  }
  return targetKinds > 1 ? 'give --to or --lookupd-http-address, not both' : undefined
}

/** Ignoring these flags would send requests that the user meant to leave out or change. */
function httpProblemOf(values: ReplayValues): string | undefined {
  const given = {
    '--lookupd-http-address': values.lookupdHttpAddresses.length > 0 && '--to',
    '--state': values.state !== '' && '--skip to continue a replay',
    '--topics': values.topics !== undefined && '--filter',
    '--exclude': values.excluded !== undefined && '--filter',
    '--map': values.renamed.length > 0 && '--middleware',
    '--map-re': values.renamedBy.length > 0 && '--middleware',
    '--transform': values.transform !== '' && '--middleware',
    '--keep-ids': values.keepsIds && 'no flag, since requests keep their ids',
  }
  const [flag, other] = Object.entries(given).find(([, instead]) => instead !== false) ?? []
  if (flag !== undefined) return `${flag} cannot be used with HTTP traffic; use ${other}`
  const isKeyValid = values.sampleKey === '' || requestKeyFor(values.sampleKey) !== undefined
  return isKeyValid ? undefined : `for HTTP, --sample-key must be one of ${REQUEST_KEYS}`
}

function nsqProblemOf({ isCompared, isCorrelated, sampleKey }: ReplayValues): string | undefined {
  if (isCorrelated) return '--correlate needs HTTP traffic; for a capture, add --protocol=http'
  if (isCompared) return '--compare needs HTTP traffic; for a capture, add --protocol=http'
  const isKeyValid = sampleKey === '' || keyReaderFor(sampleKey) !== undefined
  return isKeyValid ? undefined : `--sample-key must be one of ${SAMPLE_KEYS}`
}
