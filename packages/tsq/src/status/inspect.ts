// Finds the cluster that `tsq status` or `tsq ok-to-stop` is meant for, and asks it.

import path from 'node:path'

import { deadTopicName, KEPT } from '@tsq/broker'
import {
  type ClusterStatus,
  clusterStatus,
  finding,
  queueFindings,
  readNsqdSecret,
} from '@tsq/admin'
import { AdminError } from '@tsq/admin/api'
import { defineOptions, nsqdTlsOf } from '@tsq/daemon'
import type { Invocation } from '@tsq/daemon/command'

import { clusterOptions } from '../common/nodes.ts'
import type { ClusterState } from '../up/cluster.ts'
import { upOptions } from '../up/options.ts'
import { readState } from '../up/state.ts'
import { checkDaemons, daemonFindings, serversOf, stateOfSupervisor } from './daemons.ts'
import { type Report, reportOf } from './report.ts'

const { wholeCluster: _, ...connectionOptions } = clusterOptions

export const targetOptions = defineOptions({
  ...connectionOptions,
  nsqds: {
    ...clusterOptions.nsqds,
    doc: 'host:port of an nsqd to ask, instead of the whole cluster or besides those that nsqlookupd lists',
  },
  data: {
    ...upOptions.data,
    default: '',
    doc: `the folder of a cluster of "tsq up"; by default ${upOptions.data.default}`,
  },
})

type Call = Invocation<typeof targetOptions>

interface Scope {
  readonly wholeCluster: boolean
  /** 0 for no limit. */
  readonly maxUnconsumedMs: number
  readonly replacedHosts?: readonly string[]
}

/** Checks the flags once. The function that it returns asks the cluster anew at each call. */
export function inspector(call: Call, scope: Scope, query = clusterStatus): () => Promise<Report> {
  const { ignore, isGiven } = call
  const { lookupds, data } = call.options
  // The addresses may come from the environment, which must not override a cluster of `tsq up`.
  if (data !== '') ignore(['lookupds', 'nsqds', 'connectionFile'], 'with --data')
  else if (lookupds.length > 0 && !isGiven('nsqds'))
    ignore(['nsqds'], 'with --lookupd-http-address')
  return () => inspect(call, scope, query)
}

/** @param found the state of a `tsq up` with another folder, which has turned out to be on the default ports. */
async function inspect(
  call: Call,
  scope: Scope,
  query: typeof clusterStatus,
  found?: ClusterState,
): Promise<Report> {
  const { options: given, isGiven } = call
  const { lookupds, data } = given
  const folder = path.resolve(data || upOptions.data.default)
  const isAddressed = data === '' && ['lookupds', 'nsqds', 'connectionFile'].some(isGiven)
  const unreadable = (error: Error): undefined => {
    if (data !== '') throw error
    // The default folder may be in a working directory that this user cannot read.
    call.warn(`cannot tell whether "tsq up" runs on ${folder}: ${error.message}`)
    return undefined
  }
  const state = isAddressed ? undefined : (found ?? (await readState(folder).catch(unreadable)))
  const isRemote = state === undefined && lookupds.length + given.nsqds.length > 0
  const nsqds = lookupds.length === 0 || isGiven('nsqds') ? given.nsqds : []
  const daemons = await checkDaemons(state?.daemons ?? [])
  const maxUnconsumedMs = scope.maxUnconsumedMs || Infinity
  const ask = (servers: Parameters<typeof clusterStatus>[0]['servers']): Promise<ClusterStatus> =>
    query({
      servers,
      isWholeCluster: scope.wholeCluster,
      maxUnconsumedMs,
      replacedHosts: scope.replacedHosts ?? [],
      nsqdSecret: readNsqdSecret(given.nsqdSecretFile),
      ...nsqdTlsOf(given.nsqdCaFile),
    })
  if (state === undefined && data !== '') return noCluster(`no cluster runs on ${folder}`)
  try {
    const cluster = await ask(isRemote ? { lookupds, nsqds } : state && serversOf(daemons))
    if (state === undefined && !isAddressed && !isRemote) {
      const elsewhere = await stateOfSupervisor(cluster.nodes.map(({ address }) => address))
      if (elsewhere !== undefined) return await inspect(call, scope, query, elsewhere)
    }
    const queues = queueFindings(
      cluster.topics,
      { topicOf: deadTopicName, channel: KEPT },
      cluster.nodes,
      maxUnconsumedMs,
    )
    // The health of a process is known without the secret that its statistics may need.
    const findings = cluster.findings.map((one) =>
      state !== undefined && one.code === 'UNAUTHORIZED'
        ? { ...one, level: 'notice' as const }
        : one,
    )
    return reportOf(cluster, daemons, [...daemonFindings(daemons), ...findings, ...queues])
  } catch (error) {
    if (!(error instanceof AdminError) || error.code !== 'NO_CLUSTER') throw error
    return noCluster(`no cluster runs on ${folder}; ${error.message}`)
  }
}

function noCluster(cause: string): Report {
  return reportOf(
    undefined,
    [],
    [
      finding('NO_CLUSTER', {
        cause,
        advice: 'absent',
      }),
    ],
  )
}
