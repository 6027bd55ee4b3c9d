import os from 'node:os'

import type { ResponseBody } from '@tsq/admin/responses'
import {
  HttpError,
  HttpReply,
  type HttpRequest,
  JSON_TYPE,
  probeRoutes,
  type Route,
  TEXT_TYPE,
} from '@tsq/daemon'

import { isLone } from './lone.ts'
import { jsonInSteps } from '../stats/long-text.ts'
import { findRemovedFiles, statsSnapshot } from '../stats/snapshot.ts'
import { statsText } from '../stats/text.ts'
import { NSQ_VERSION } from '../version.ts'
import type { HttpHost } from './host.ts'
import { grantOf } from './middleware/require-auth.ts'
import { paramsOf } from './params.ts'

const NS_PER_MS = 1_000_000
/** The extensions to NSQ that `/info` advertises, so that clients can detect them. */
export const FEATURES = [
  'settings',
  'headers',
  'replay',
  'dead',
  'dry_run',
  'keep_unread',
  'catalog',
  'fair_by',
  'schedules',
  'find_message',
  'jobs',
  'hold_for',
  'declare_dry_run',
  'create_with',
  'queues',
  'several_nodes',
  'settings_copy',
  'settings_dry_run',
  'leases',
  'manage_jobs',
  'keep_finished',
  'filter',
  'own_run_time',
  'preview_settings',
  'discard',
  'delete_queue',
  'replace_existing',
  'announces_drain',
  'durability',
  'children',
  'calls',
  'results',
  'queue_schedules',
  'watching',
]

export function statusRoutes(nsqd: HttpHost): Route[] {
  const { options } = nsqd
  return [
    {
      method: 'GET',
      path: '/ping',
      plain: true,
      handle: () => {
        const { health } = nsqd
        if (health !== 'OK') throw HttpError.withoutCode(500, health)
        // A load balancer should send no more publishers here.
        if (nsqd.isDraining) throw HttpError.withoutCode(503, 'NOK - draining')
        return health
      },
    },
    ...probeRoutes(() => whyNotReady(nsqd)),
    {
      method: 'GET',
      path: '/delivering',
      plain: true,
      quiet: true,
      isProbe: true,
      handle: () => {
        // A full disk, a drain and a shutdown are no reasons. They wait for consumers, and many
        // load balancers close the connections to a node that fails.
        const { replication } = nsqd
        const reason = replication?.whyAvoided
        if (reason !== undefined) throw HttpError.withoutCode(503, `NOK - ${reason}`)
        return replication?.reachText ?? 'OK'
      },
    },
    {
      method: 'GET',
      path: '/info',
      handle: (request): ResponseBody<'Info'> => ({
        version: NSQ_VERSION,
        broadcast_address: options.broadcastAddress,
        hostname: os.hostname(),
        http_port: nsqd.httpPort,
        tcp_port: nsqd.tcpPort,
        start_time: nsqd.startTime,
        max_heartbeat_interval: options.maxHeartbeatIntervalMs * NS_PER_MS,
        max_output_buffer_size: options.maxOutputBufferSize,
        max_output_buffer_timeout: options.maxOutputBufferTimeoutMs * NS_PER_MS,
        max_deflate_level: options.maxDeflateLevel,
        topology_zone: options.topologyZone,
        topology_region: options.topologyRegion,
        features: [...FEATURES, 'receive', 'unregister', 'cluster'],
        peers: peersOf(nsqd),
        ...(nsqd.isDraining && { draining: true }),
        ...(nsqd.gossip === undefined ? {} : { gossip_address: nsqd.gossip.address }),
        ...(isLone(nsqd) && { lone: true }),
        ...(paramsOf('GET /info').limits(request) && { max_msg_size: options.maxMsgSize }),
      }),
    },
    statsRoute(nsqd, (request) => !options.httpAuth || grantOf(request)?.mayOperate === true),
    {
      method: 'GET',
      path: '/diagnosis',
      handle: async (): Promise<ResponseBody<'Diagnosis'>> => {
        const diagnosis = await nsqd.replication?.diagnose()
        if (diagnosis !== undefined) return diagnosis
        throw new HttpError(503, 'NOT_REPLICATED', {}, 'this nsqd has no --replicate-to')
      },
    },
  ]
}

/** The HTTP addresses of the other replicated nodes. */
function peersOf({ replication }: HttpHost): string[] | undefined {
  const peers = replication?.coordinator?.peers
  return peers?.all.filter(({ id }) => id !== peers.self.id).map(({ address }) => address)
}

/** Why publishers should use another node. The details are in `/stats`, which may need a secret. */
function whyNotReady({ broker, replication, isStopping }: HttpHost): string | undefined {
  if (isStopping) return 'stopping'
  if (broker.isDraining) return 'draining'
  if (broker.failure() !== undefined) return 'disk not writable'
  if (replication === undefined) return undefined
  if (replication.coordinator?.shards.failure !== undefined) return 'cannot restore a shard'
  const { state } = replication
  if (state !== 'open' && state !== 'stating') return `replication: ${state}`
  if (replication.isSynced === false) return 'replication: NATS does not sync'
  return replication.isRefusing ? 'replication: catching up' : undefined
}

export function statsRoute(
  nsqd: Pick<HttpHost, 'slicer' | 'startedAt' | 'statsSource' | 'versionText'>,
  mayReadLog?: (request: HttpRequest) => boolean,
): Route {
  const params = paramsOf('GET /stats')
  return {
    method: 'GET',
    path: '/stats',
    handle: async (request) => {
      const filter = {
        topic: params.topic(request),
        channel: params.channel(request),
        includeClients: params.include_clients(request),
        includeChannels: params.include_channels(request),
        includeMemory: params.include_mem(request),
        includeLogTexts: mayReadLog?.(request) === true,
      }
      const removed = filter.includeMemory
        ? await nsqd.slicer.run(findRemovedFiles(nsqd.statsSource()))
        : []
      const stats = statsSnapshot(nsqd.statsSource(), filter, removed)
      const isJson = params.format(request)
      const text = isJson
        ? jsonInSteps(stats)
        : statsText(stats, nsqd.versionText, nsqd.startedAt, Date.now())
      return new HttpReply({
        contentType: isJson ? JSON_TYPE : TEXT_TYPE,
        body: await nsqd.slicer.run(text),
      })
    },
  }
}
