// What nsqd and the commands that connect to NATS share. This file loads no NATS library.

import { type OptionsOf, StartupError } from '@tsq/daemon'

import type { NatsOptions } from './nats/nats.ts'
import { listOf, type replicationOptions } from './options.ts'

const LIBRARIES = '@nats-io/transport-node@3.5.0 @nats-io/jetstream@3.5.0'

type AllFlags = OptionsOf<typeof replicationOptions>
type ConnectionFlag = Exclude<
  Extract<keyof AllFlags, `replicate${string}` | 'clusterName'>,
  'replicateMonitor' | 'replicateAssumeSynced' | 'replicateStandby' | 'replicatedTopics'
>

export function natsOptionsOf(
  options: Pick<AllFlags, ConnectionFlag>,
): Omit<NatsOptions, 'tls' | 'monitor' | 'name' | 'logger'> {
  return {
    servers: listOf(options.replicateTo),
    credentials: options.replicateCredentials,
    user: options.replicateUser,
    passwordFile: options.replicatePasswordFile,
    tokenFile: options.replicateTokenFile,
    nkeyFile: options.replicateNkeyFile,
    isTlsRequired:
      options.replicateTlsCert !== '' ||
      options.replicateTlsRootCaFile !== '' ||
      // The same login goes to every server.
      listOf(options.replicateTo).some((url) => /^tls:/i.test(url)),
    isTlsFirst: options.replicateTlsFirst,
    domain: options.replicateDomain,
    maxBytes: options.replicateMaxBytes,
    clusterName: options.clusterName,
  }
}

export function explainMissingLibrary(cause: NodeJS.ErrnoException): never {
  if (cause.code !== 'ERR_MODULE_NOT_FOUND') throw cause
  throw new StartupError(
    `--replicate-to needs packages that are not installed: npm install ${LIBRARIES}`,
    { cause },
  )
}
