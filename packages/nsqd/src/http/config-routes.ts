import {
  addressesIn,
  configValueReply,
  HttpError,
  type HttpReply,
  type HttpRequest,
  LOG_LEVEL_NUMBERS,
  logLevelIn,
  maskSecrets,
  type Option,
  type Route,
  tlsRequiredBy,
} from '@tsq/daemon'
import { LOOKUPD_TCP } from '@tsq/protocol/values'

import { effectiveLimits } from '../options/time-limits.ts'
import { nsqdOptions } from '../options/options.ts'
import type { HttpHost } from './host.ts'

/** Options whose values NSQ's nsqd reports as numbers. */
const NUMBERS: Readonly<Record<string, Readonly<Record<string, number>>>> = {
  log_level: LOG_LEVEL_NUMBERS,
  tls_required: { false: 0, 'tcp-https': 1, true: 2 },
  tls_min_version: { '': 769, 'tls1.0': 769, 'tls1.1': 770, 'tls1.2': 771, 'tls1.3': 772 },
}

/** The current value of an option. Some can be changed while nsqd runs. */
function currentValue(nsqd: HttpHost, name: string): unknown {
  switch (name) {
    case 'logLevel':
      return nsqd.logger.level
    case 'nsqlookupdTcpAddresses':
      return nsqd.lookupds.addresses
    case 'authHttpAddresses':
      return nsqd.options.authHttpAddresses.map(maskSecrets)
    case 'users':
      return nsqd.access.userNames
    case 'schedules':
      // A body needs a permission on its topic, as in `/schedules`.
      return nsqd.options.schedules.map((table) => {
        const { body: _, ...others } = table
        return nsqd.options.httpAuth ? others : table
      })
    case 'replicateTo':
    case 'replicateMonitor':
      return maskSecrets(nsqd.options[name])
    case 'broadcastTcpPort':
      return nsqd.broadcastTcpPort
    case 'broadcastHttpPort':
      return nsqd.broadcastHttpPort
    case 'maxDeferTimeoutMs':
    case 'maxMsgTimeoutMs':
    case 'maxReqTimeoutMs':
      return effectiveLimits(nsqd.options)[name]
    case 'tlsRequired':
      return tlsRequiredBy(nsqd.options)
    default:
      return (nsqd.options as Readonly<Record<string, unknown>>)[name]
  }
}

/** Flags that are not keys of the configuration file. */
const HIDDEN = new Set(['verbose', 'worker_id'])

/** The options by key. Those without effect are shown as they were given. */
const rows = new Map<string, { readonly name: string; readonly option: Option<unknown> }>(
  Object.entries(nsqdOptions)
    .filter(([, option]) => !HIDDEN.has(option.key))
    .map(([name, option]) => [option.key, { name, option }]),
)

export const CONFIG_KEYS: readonly string[] = [...rows.keys()]

/** `/config/:opt`, with the keys of the configuration file. Changes last until nsqd stops. */
export function configRoutes(nsqd: HttpHost): Route[] {
  const reply = (key: string): string | HttpReply => {
    const row = rows.get(key)
    if (row === undefined) throw new HttpError(400, 'INVALID_OPTION')
    return configValueReply(row.option, currentValue(nsqd, row.name), NUMBERS[key])
  }
  const path = '/config/:opt'
  return [
    { method: 'GET', path, handle: ({ params }) => reply(params['opt'] ?? '') },
    {
      method: 'PUT',
      path,
      maxBodyBytes: nsqd.options.maxMsgSize,
      bodyTooBig: { status: 413, message: 'INVALID_VALUE' },
      handle: (request) => {
        change(nsqd, request)
        return reply(request.params['opt'] ?? '')
      },
    },
  ]
}

function change(nsqd: HttpHost, { params, body }: HttpRequest): void {
  if (body.length === 0) throw new HttpError(413, 'INVALID_VALUE')
  switch (params['opt'] ?? '') {
    case 'log_level':
      nsqd.logger.level = logLevelIn(body)
      break
    case 'nsqlookupd_tcp_addresses':
      nsqd.lookupds.addresses = addressesIn(body, LOOKUPD_TCP)
      nsqd.logger.info(`nsqlookupd addresses are now [${nsqd.lookupds.addresses.join(' ')}]`)
      break
    default:
      throw new HttpError(400, 'INVALID_OPTION')
  }
}
