// Shared by the verbs that act on a cluster: connection flags, confirmation and the report of each node.

import { nsqdSecretOption, readNsqdSecret } from '@tsq/admin'
import {
  Admin,
  AdminError,
  type AdminOptions,
  type AdminResult,
  describeQueueDiscards,
  type DiscardResult,
  STORED_SCHEDULES,
} from '@tsq/admin/api'
import {
  addressList,
  boolean,
  connectionOption,
  type ConnectionUse,
  defineOptions,
  nsqdCaOption,
  nsqdTlsOf,
} from '@tsq/daemon'
import { argument, CONNECTION, type Invocation, print, UsageError } from '@tsq/daemon/command'

import { counted, json, printable } from './output.ts'
import { confirm, isInteractive, lossRefusal, safetyOptions } from './safety.ts'

export const HTTP_USE: ConnectionUse = {
  addresses: ['lookupd-http-address', 'nsqd-http-address'],
  byDefault: ({ lookupds }) => lookupds,
  logins: ['nsqd-secret-file', 'nsqd-tls-root-ca-file'],
}

export const clusterOptions = defineOptions({
  json,
  lookupds: addressList({
    flag: 'lookupd-http-address',
    group: CONNECTION,
    doc: "host:port of an nsqlookupd, or of an nsqd that gossips; by default this machine's",
  }),
  nsqds: addressList({
    flag: 'nsqd-http-address',
    group: CONNECTION,
    doc: 'host:port of an nsqd to act on, instead of the whole cluster',
  }),
  wholeCluster: boolean({
    flag: 'whole-cluster',
    default: false,
    group: CONNECTION,
    doc: 'with --nsqd-http-address: act on all replicated nodes, through that node or load balancer',
  }),
  nsqdSecretFile: { ...nsqdSecretOption(), group: CONNECTION },
  nsqdCaFile: nsqdCaOption({ group: CONNECTION }),
  connectionFile: connectionOption({ group: CONNECTION, uses: [HTTP_USE] }),
})

export const destructiveOptions = defineOptions({ ...safetyOptions, ...clusterOptions })

export const topicArgs = { topic: argument('the name of the topic') }

export type ClusterCall = Invocation<typeof clusterOptions>

/** Runs an operation and prints its result, as lines or as JSON. Returns whether every node succeeded. */
export function onCluster<R extends AdminResult>(
  call: ClusterCall,
  operation: (admin: Admin, options: AdminOptions) => Promise<R>,
  describe: (result: R) => readonly string[] = (result) => perNode(result, () => 'OK'),
  requestTimeoutMs?: number,
): Promise<boolean> {
  return withCluster(call, async (adminOptions) => {
    const admin = new Admin({ ...adminOptions, requestTimeoutMs })
    try {
      const result = await operation(admin, adminOptions)
      if (call.options.json) print(JSON.stringify(result, undefined, 2))
      else if (result.nodes.length > 0) print(...describe(result).map(printable))
      problemsOf(result).forEach(call.warn)
      return result.ok
    } finally {
      admin.close()
    }
  })
}

/** Gives `work` the cluster that the flags name, and words its errors for the command line. */
export async function withCluster<T>(
  call: ClusterCall,
  work: (options: AdminOptions) => Promise<T>,
): Promise<T> {
  const { options, warn } = call
  // A command that was meant for one node must not act on the whole cluster.
  if (options.lookupds.length > 0 && call.isGiven('nsqds'))
    throw new UsageError('--nsqd-http-address has no effect with --lookupd-http-address')
  try {
    const onWait = (reason: string): void => warn(printable(`waiting: ${reason}`))
    return await work({ ...adminOptionsOf(options), onWait })
  } catch (error) {
    if (error instanceof AdminError && error.code === 'INVALID_ARGUMENT')
      throw new UsageError(error.message)
    return hint(
      'NO_CLUSTER',
      'use --lookupd-http-address or --nsqd-http-address, or start a cluster with "tsq up"',
    )(error)
  }
}

function adminOptionsOf(options: ClusterCall['options']): AdminOptions {
  const lookupd = options.lookupds.length > 0 ? options.lookupds : undefined
  const nsqd = !lookupd && options.nsqds.length > 0 ? options.nsqds : undefined
  return {
    lookupd,
    nsqd,
    authSecret: readNsqdSecret(options.nsqdSecretFile),
    ...nsqdTlsOf(options.nsqdCaFile),
    allowPartial: true,
    wholeCluster: options.wholeCluster || nsqd === undefined,
  }
}

/** Like {@link onCluster}, but on a terminal it first does a dry run and asks `question`, unless that is false. */
export function destroyOnCluster<R extends AdminResult>(
  call: Invocation<typeof destructiveOptions>,
  steps: {
    operation: (admin: Admin, dryRun: boolean) => Promise<R>
    question: (preview: R) => string | false
    /** Set if the question is about a side effect, for which a script is refused. It says what that is. */
    sideEffect?: (preview: R) => string | false
    describe: (node: R['nodes'][number]) => string
    /** Lines about all nodes together. */
    summary?: (result: R) => readonly string[]
  },
): Promise<boolean> {
  const { dryRun, yes } = call.options
  const confirmed = async (admin: Admin): Promise<R> => {
    if (!dryRun && !yes && isInteractive()) {
      const preview = await steps.operation(admin, true)
      if (preview.nodes.length === 0) return preview
      // A node that missed the dry run may have more to lose.
      const question = steps.question(preview) || (!preview.ok && 'Continue')
      if (question) {
        problemsOf(preview).forEach(call.warn)
        await confirm(printable(`${question} on ${nodeNames(preview)}?`))
      }
    } else if (!dryRun && !yes && steps.sideEffect !== undefined) {
      const effect = steps.sideEffect(await steps.operation(admin, true))
      if (effect) throw lossRefusal(printable(effect))
    }
    return { ...(await steps.operation(admin, dryRun)), dryRun }
  }
  return onCluster(call, confirmed, (result) => [
    ...perNode(result, steps.describe),
    ...(steps.summary?.(result) ?? []),
    ...(dryRun ? ['dry run: nothing was changed'] : []),
  ])
}

export function perNode<R extends AdminResult>(
  result: R,
  describe: (node: R['nodes'][number]) => string,
): string[] {
  const lines = result.nodes.map((one) => `${one.node}: ${describe(one)}`)
  const absent = result.absent.map(({ node, message }) => `${node}: ${message}`)
  return [...lines, ...absent]
}

/** The result of emptying or deleting, and what a deletion removes apart from messages. */
export function discardLines(verb: 'delete' | 'empty', result: DiscardResult): string[] {
  const done = verb === 'delete' ? 'deleted' : 'emptied'
  const { alsoDiscarded } = result
  return [
    ...perNode(result, ({ messages }) => `${done}, ${counted(messages, 'message')} discarded`),
    ...(alsoDiscarded === undefined ? [] : [`also discarded: ${alsoDiscarded.join(', ')}`]),
  ]
}

/** What deleting a queue discards besides its unfinished jobs. */
export function queueLosses({ queue, alsoDiscarded = [] }: DiscardResult): string[] {
  if (queue === undefined) return []
  return [
    ...describeQueueDiscards(queue),
    ...alsoDiscarded.filter((one) => one === STORED_SCHEDULES),
  ]
}

export function nodeNames({ nodes }: AdminResult): string {
  return nodes.map(({ node }) => node).join(', ')
}

/** An error handler that rethrows, with advice added to the error of this code. */
export function hint(code: AdminError['code'], advice: string): (error: unknown) => never {
  return (error) => {
    if (!(error instanceof AdminError) || error.code !== code) throw error
    throw new Error(`${error.message}; ${advice}`, { cause: error })
  }
}

export function problemsOf({ warnings, failed }: AdminResult): string[] {
  return [
    ...warnings.map((text) => `warning: ${text}`),
    ...failed.map(({ kind, node, message }) => `${kind} ${node} failed: ${message}`),
  ].map(printable)
}
