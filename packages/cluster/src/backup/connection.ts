import type { Clock } from '@tsq/broker'
import { loadClientTls, type Logger, type OptionsOf, silentLogger, withDefaults } from '@tsq/daemon'

import { explainMissingLibrary, natsOptionsOf } from '../replication/connecting.ts'
import { replicationOptions, replicationRules } from '../replication/options.ts'
import type { ClusterContext } from './context.ts'
import { BackupError } from './envelope.ts'

const CONNECT_MS = 10_000

/** The flags of nsqd that say how to reach a cluster's NATS. */
export const natsConnectionOptions = {
  replicateTo: {
    ...replicationOptions.replicateTo,
    doc: "the cluster's NATS servers, comma-separated, as given to nsqd",
  },
  clusterName: { ...replicationOptions.clusterName, doc: "the cluster's name, as given to nsqd" },
  replicateCredentials: replicationOptions.replicateCredentials,
  replicateUser: replicationOptions.replicateUser,
  replicatePasswordFile: replicationOptions.replicatePasswordFile,
  replicateTokenFile: replicationOptions.replicateTokenFile,
  replicateNkeyFile: replicationOptions.replicateNkeyFile,
  replicateTlsRootCaFile: {
    ...replicationOptions.replicateTlsRootCaFile,
    doc: 'PEM file of CA certificates for verifying NATS',
  },
  replicateTlsCert: replicationOptions.replicateTlsCert,
  replicateTlsKey: replicationOptions.replicateTlsKey,
  replicateTlsFirst: replicationOptions.replicateTlsFirst,
  replicateDomain: replicationOptions.replicateDomain,
}

export const maxBytesOption = {
  ...replicationOptions.replicateMaxBytes,
  doc: 'max_bytes of the streams that the restore creates, for NATS accounts that require a limit; 0 for unlimited',
}

export type NatsConnectionOptions = OptionsOf<typeof natsConnectionOptions> & {
  readonly replicateMaxBytes?: number
}

/** Each problem is a sentence. */
export function connectionProblems(options: NatsConnectionOptions): string[] {
  const problems = replicationRules({ ...withDefaults(replicationOptions, {}), ...options })
  const isNameIdle = options.clusterName !== '' && options.replicateTo === ''
  return isNameIdle ? [...problems, '--cluster-name needs --replicate-to'] : problems
}

/** The servers and the login. @throws {StartupError} if a file for TLS cannot be read. */
export function natsAccessOf(
  options: NatsConnectionOptions,
): ReturnType<typeof natsOptionsOf> & { tls: ReturnType<typeof loadClientTls> } {
  const tls = loadClientTls({
    rootCa: { flag: 'replicate-tls-root-ca-file', file: options.replicateTlsRootCaFile },
    cert: { flag: 'replicate-tls-cert', file: options.replicateTlsCert },
    key: { flag: 'replicate-tls-key', file: options.replicateTlsKey },
  })
  return { ...natsOptionsOf({ replicateMaxBytes: 0, ...options }), tls }
}

/** Runs the work with a connection to NATS. @throws {BackupError | StartupError} if there is none within 10 s. */
export async function withCluster<T>(
  options: NatsConnectionOptions,
  name: string,
  clock: Clock,
  work: (context: ClusterContext) => Promise<T>,
): Promise<T> {
  const { connectNats } = await import('../replication/nats/nats.ts').catch(explainMissingLibrary)
  const access = natsAccessOf(options)
  const failures = new Set<string>()
  const signal = AbortSignal.timeout(CONNECT_MS)
  const logger: Logger = silentLogger()
  await using link = await connectNats({
    ...access,
    monitor: [],
    name,
    logger,
    signal,
    onFailure: (reason) => failures.add(reason),
  }).catch((cause: unknown) => {
    if (!signal.aborted) throw cause
    const reasons = [...failures].join('; ') || 'no response'
    throw new BackupError(`cannot connect to NATS: ${reasons}`, { cause })
  })
  const { replicaStreams, transport, maxRecordBytes } = link
  return await work({ replicaStreams, transport, maxRecordBytes, clock, random: Math.random })
}
