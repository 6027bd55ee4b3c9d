// Reads a NATS server's monitoring port. Nothing else reports whether it syncs, or how much room it has.

import type { HttpClient } from '@tsq/daemon'

import type { MetaCluster } from './members.ts'

export interface Monitored {
  readonly name: string
  readonly version: string
  readonly isSynced: boolean
  /** Its `max_file_store`. By default NATS derives that from the free disk space at its start. */
  readonly limitBytes: number | undefined
  readonly usedBytes: number | undefined
  /** `<store_dir>/jetstream`, on its own machine. */
  readonly storeFolder?: string | undefined
  /** When the first of its certificates for clients and routes expires, in Unix milliseconds. */
  readonly certificateEndMs: number | undefined
  /** Its `GOMAXPROCS`, which by default is the number of its cores. */
  readonly maxProcs?: number | undefined
}

interface Listener {
  readonly tls_cert_not_after?: string
}

interface JetStreamConfig {
  readonly sync_always?: boolean
  readonly max_storage?: number
  readonly store_dir?: string
}

interface Varz extends Listener {
  readonly server_name?: string
  readonly version?: string
  readonly gomaxprocs?: number
  readonly cluster?: Listener
  readonly jetstream?: {
    readonly config?: JetStreamConfig
    readonly stats?: { readonly storage?: number }
  }
}

interface Jsz {
  readonly disabled?: boolean
  readonly config?: JetStreamConfig
}

/** @param monitor `host:port` or a URL. */
export function monitorUrl(monitor: string): URL {
  return new URL('/varz', monitor.includes('://') ? monitor : `http://${monitor}`)
}

/** @throws {Error} unless a server with JetStream responds. */
export async function readMonitor(
  client: Pick<HttpClient, 'request'>,
  url: URL,
  signal: AbortSignal,
): Promise<Monitored> {
  const read = async (from: URL): Promise<unknown> => {
    const { status, text } = await client.request(from, { method: 'GET', signal })
    if (status !== 200) throw new Error(`response ${status}`)
    return JSON.parse(text)
  }
  const varz = (await read(url)) as Varz
  const { stats } = varz.jetstream ?? {}
  let config = varz.jetstream?.config
  // A server opens this port before it starts JetStream, and `/varz` keeps the configuration that its first request found.
  if (config === undefined) {
    const jsz = (await read(new URL('/jsz', url))) as Jsz
    config = jsz.disabled === true ? undefined : jsz.config
  }
  if (config === undefined) throw new Error('JetStream is not running')
  const ends = [varz, varz.cluster]
    .map((listener) => Date.parse(listener?.tls_cert_not_after ?? ''))
    .filter((ms) => ms > 0)
  return {
    name: varz.server_name ?? url.host,
    version: varz.version ?? '',
    isSynced: config.sync_always === true,
    limitBytes: config.max_storage,
    usedBytes: stats?.storage,
    storeFolder: config.store_dir,
    certificateEndMs: ends.length === 0 ? undefined : Math.min(...ends),
    maxProcs: varz.gomaxprocs,
  }
}

/** Whether a server says that it is current on all its streams. @throws {Error} if it does not respond. */
export async function readIsCurrent(
  client: Pick<HttpClient, 'request'>,
  url: URL,
  signal: AbortSignal,
): Promise<boolean> {
  const { status } = await client.request(new URL('/healthz', url), { method: 'GET', signal })
  return status === 200
}

/** Undefined for a server outside a cluster. @throws {Error} if it does not respond. */
export async function readMetaCluster(
  client: Pick<HttpClient, 'request'>,
  url: URL,
  signal: AbortSignal,
): Promise<MetaCluster | undefined> {
  const { status, text } = await client.request(new URL('/jsz', url), { method: 'GET', signal })
  if (status !== 200) throw new Error(`response ${status}`)
  return (JSON.parse(text) as { readonly meta_cluster?: MetaCluster }).meta_cluster
}
