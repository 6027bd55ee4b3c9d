import type { SecureContextOptions } from 'node:tls'

import { loadTls, type Logger, TlsReloader, type TlsSettings } from '@tsq/daemon'

import { loadLookupTls } from '../lookup/options.ts'
import type { NsqdOptions } from '../options/options.ts'
import { loadHttpClientTls, loadNatsTls } from './client-tls.ts'

/** The TLS settings of nsqd's listeners and of its outgoing connections. */
export interface Certificates {
  readonly server: TlsSettings | undefined
  readonly httpClient: SecureContextOptions
  readonly lookup: SecureContextOptions | undefined
  readonly nats: SecureContextOptions
}

/** @throws {StartupError} when a file can't be read or is invalid. */
export function loadCertificates(options: NsqdOptions): Certificates {
  return {
    server: loadTls(options),
    httpClient: loadHttpClientTls(options),
    lookup: loadLookupTls(options),
    nats: options.replicateTo === '' ? {} : loadNatsTls(options),
  }
}

/** Reloads the certificates when their files change, until the result is closed. */
export function watchCertificates(
  options: NsqdOptions,
  tls: Certificates,
  logger: Logger,
): TlsReloader {
  const reloader = new TlsReloader(logger)
  const { tlsCert, tlsKey, tlsRootCaFile } = options
  reloader.watch(
    tls.server?.server,
    [tlsCert, tlsKey, tlsRootCaFile],
    () => loadTls(options)?.server,
  )
  reloader.watch(tls.httpClient, [tlsRootCaFile], () => loadHttpClientTls(options))
  const lookupFiles = [options.lookupdTlsCert, options.lookupdTlsKey, options.lookupdTlsRootCaFile]
  reloader.watch(tls.lookup, lookupFiles, () => loadLookupTls(options))
  if (options.replicateTo === '') return reloader
  const { replicateTlsCert, replicateTlsKey, replicateTlsRootCaFile } = options
  const natsFiles = [replicateTlsCert, replicateTlsKey, replicateTlsRootCaFile || tlsRootCaFile]
  reloader.watch(tls.nats, natsFiles, () => loadNatsTls(options))
  return reloader
}
