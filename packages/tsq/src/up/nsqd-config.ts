// `tsq up --config`: a configuration file for every nsqd of the cluster.

import path from 'node:path'
import { isDeepStrictEqual } from 'node:util'

import { resolveOptions, StartupError } from '@tsq/daemon'
import type { NsqdOptions } from '@tsq/nsqd'

import type { UpOptions } from './options.ts'

export interface NsqdConfig {
  /** For every nsqd. */
  readonly flags: readonly string[]
  /** About what the file has that does not work as written in this cluster. */
  readonly warnings: readonly string[]
  /** Whether the nodes gossip, and the file restricts access but names no key. */
  readonly needsGossipKey: boolean
}

/**
 * Reads the file before anything starts. Each nsqd reports unknown keys itself.
 *
 * @throws {StartupError} if it cannot be read or has an invalid value.
 */
export async function readNsqdConfig(up: UpOptions): Promise<NsqdConfig> {
  const standby = up.replicated ? ['--replicate-standby'] : []
  if (up.config === '') return { flags: standby, warnings: [], needsGossipKey: false }
  // Loaded on demand, since `tsq up` otherwise runs no broker code.
  const { nsqdOptions, restrictsAccess } = await import('@tsq/nsqd')
  const flag = `--config=${path.resolve(up.config)}`
  const table = {
    ...nsqdOptions,
    replicateStandby: { ...nsqdOptions.replicateStandby, default: true },
  }
  const file = resolveOptions(table, { program: 'nsqd', argv: [flag], env: {} })
  if (file.kind !== 'options') {
    throw new StartupError(`invalid --config: ${file.kind === 'error' ? file.message : up.config}`)
  }
  const warnings = overridden(up)
    .filter((name) => !isDeepStrictEqual(file.values[name], nsqdOptions[name].default))
    .map((name) => `${up.config}: ${nsqdOptions[name].key} is ignored, because tsq up sets it`)
  for (const { name, node } of up.nsqd > 1 ? file.values.schedules : []) {
    if (typeof node !== 'string' || node === '*' || /:\d+$/.test(node)) continue
    warnings.push(
      `${up.config}: schedule ${JSON.stringify(name)} runs on every nsqd or on none, because they share a host; remove node to run it on nsqd-1`,
    )
  }
  // The archive's flag would replace the file's list instead of adding to it.
  const channels = up.archive === '' ? [] : file.values.newTopicChannels
  return {
    flags: [
      flag,
      ...(file.values.replicateStandby ? standby : []),
      ...channels.map((name) => `--new-topic-channel=${name}`),
    ],
    warnings,
    needsGossipKey: up.gossip && file.values.gossipKeyFile === '' && restrictsAccess(file.values),
  }
}

/** The options that `Cluster` passes to each nsqd. */
function overridden({ gossip, nsqlookupd, replicated }: UpOptions): (keyof NsqdOptions)[] {
  const names: (keyof NsqdOptions)[] = [
    'tcpAddress',
    'httpAddress',
    'broadcastAddress',
    'dataPath',
    'nodeId',
    'runSchedules',
  ]
  if (gossip) names.push('gossipAddress', 'gossipJoin')
  else if (nsqlookupd > 0) names.push('nsqlookupdTcpAddresses')
  if (replicated) names.push('replicateTo', 'replicateMonitor')
  return names
}
