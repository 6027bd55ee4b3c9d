// Hot: `POST /receive`.

import type { Socket } from 'node:net'
import { TLSSocket } from 'node:tls'

import { maxInFlightMs } from '@tsq/broker'
import type { DenialCode } from '@tsq/admin/stats'
import { HttpError, HttpReply, type HttpRequest, JSON_TYPE, type Route } from '@tsq/daemon'

import type { Refusals } from '../../flow/refusals.ts'
import type { Batch } from '../../receive/batch.ts'
import { type Demand, type HttpClientInfo, HttpConsumer } from '../../receive/consumer.ts'
import type { ConsumerRequest, HttpConsumers } from '../../receive/consumers.ts'
import type { ReceiveHost } from '../../receive/host.ts'
import { grantOf } from '../middleware/require-auth.ts'
import { checkDeclared, checkExisting, paramsOf } from '../params.ts'
import { endpointOf } from '../spec/endpoints.ts'
import { acceptedBy, Arguments, tokensOf } from './arguments.ts'
import {
  checkLease,
  checkPermitted,
  CONSUMER_ROUTE,
  settingsOf,
  workerIdOf,
  workerLimitField,
} from './checks.ts'
import { ownActionsOf, RESULT_FIELDS } from './reports.ts'
import { applyAll } from './results.ts'
import { FINISH, GIVE_BACK, tokenRoutes } from './token-routes.ts'

const MAX_USER_AGENT_LENGTH = 200
const NAME_RULE = 'a name has 1 to 64 letters, digits, ".", "_" and "-"'
/** For the errors about names, which on NSQ's routes have only a code. */
const DETAILS: Readonly<Record<string, string>> = {
  MISSING_ARG_TOPIC: 'name the topic and the channel: /receive?topic=mail&channel=workers',
  MISSING_ARG_CHANNEL:
    'name a channel: workers that use the same one share its messages. In a shell, quote the URL',
  INVALID_ARG_TOPIC: NAME_RULE,
  INVALID_ARG_CHANNEL: NAME_RULE,
}

/** These tell a correct client to try another node, or to declare its queue again. */
const NO_DENIALS: ReadonlySet<string> = new Set(['NOT_DELIVERING', 'EXITING', 'IDS_NOT_TRACKED'])

const params = paramsOf('POST /receive')

/** `/receive`, and the routes that take its tokens. */
export function consumerRoutes(
  consumers: HttpConsumers,
  nsqd?: { readonly flow: { readonly refusals: Refusals } },
): Route[] {
  const accepted = acceptedBy(
    endpointOf({ method: 'POST', path: '/receive' }),
    ['finish'],
    RESULT_FIELDS,
  )
  const handle: Route['handle'] = (request) => receive(consumers, new Arguments(request, accepted))
  const onError: Route['onError'] = ({ remoteAddress }, status, code, detail = code) => {
    const refusals = nsqd?.flow.refusals
    if (code === 'TOO_MANY_RECEIVES') refusals?.turnedAway('waiting_receives', detail)
    else if (!NO_DENIALS.has(code))
      refusals?.denied(denialCodeOf(status), `${code} for /receive`, remoteAddress)
  }
  return [{ ...CONSUMER_ROUTE, path: '/receive', handle, onError }, ...tokenRoutes(consumers)]
}

/** The code with which SUB would have failed. */
function denialCodeOf(status: number): DenialCode {
  if (status === 401 || status === 403 || status === 429) return 'E_UNAUTHORIZED'
  return status === 404 || status >= 500 ? 'E_SUB_FAILED' : 'E_INVALID'
}

async function receive(consumers: HttpConsumers, request: Arguments): Promise<HttpReply> {
  const { host } = consumers
  const demand = {
    max: params.max(request),
    waitMs: params.wait(request),
    isBase64: params.encoding(request) === 'base64',
  }
  params.cluster(request)
  const unlisted = params.finish(request)
  const mustBeDeclared = params.declared(request)
  const existing = params.existing(request)
  const wanted = consumerRequestOf(host, request)
  const tokens = tokensOf(request, 'finish', unlisted)
  checkPermitted(host, request, wanted)
  for (const { origin } of tokens?.groups ?? []) checkPermitted(host, request, origin)
  if (mustBeDeclared) checkDeclared(host, wanted.topic)
  checkExisting(host, wanted.topic, existing)
  checkLease(host, wanted, wanted.leaseMs)

  const own = tokens && ownActionsOf(request, tokens)
  const finished =
    tokens && (await applyAll(consumers, tokens, FINISH, own, wanted.workerId !== ''))
  if (finished?.failure !== undefined) return finished.failure

  let opened = consumers.open(wanted, true)
  while (!(opened instanceof HttpConsumer)) {
    await opened
    checkExisting(host, wanted.topic, existing)
    opened = consumers.open(wanted, false)
  }
  const declaring = consumers.declareLate(wanted, opened)
  if (declaring !== undefined) {
    await declaring
    // The consumer may have been closed meanwhile.
    const reopened = consumers.open(wanted, false)
    if (reopened instanceof HttpConsumer) opened = reopened
  }
  const { origin } = opened
  const { socket } = request.raw
  const batch = isGone(socket) ? undefined : await waitFor(opened, demand, socket)
  const isPartial =
    host.replication !== undefined && host.broker.find(wanted.topic)?.router === undefined
  const scope = isPartial ? ',"scope":"node"' : ''
  const limit = wanted.workerId === '' ? '' : workerLimitField(host, wanted)
  const settings = host.broker.find(wanted.topic)?.channels.get(wanted.channel)?.settings
  const results = settings?.keepResults === true ? ',"keeps_results":true' : ''
  const attempts =
    wanted.workerId !== '' && settings?.maxAttempts ? `,"max_attempts":${settings.maxAttempts}` : ''
  const end = `],"lease_ms":${wanted.leaseMs}${runLimitField(host, wanted)}${limit}${attempts}${results}${scope}${finished ? `,${finished.field}` : ''}}`
  if (batch === undefined || batch.leases.length === 0) return replyWith('', end)
  // If this fails too, the leases time out.
  const giveBack = (): void =>
    void consumers.responses
      .apply(origin, batch.leases, GIVE_BACK)
      .catch((error: unknown) => host.broker.onDefect(error))
  if (!isGone(socket)) return replyWith(batch.json, end, giveBack)
  giveBack()
  return replyWith('', end)
}

/** A lease always gets its first period, so only the worker can enforce a shorter `max_run_time`. */
function runLimitField(host: ReceiveHost, wanted: ConsumerRequest): string {
  const setMs = settingsOf(host, wanted)?.maxRunTimeMs
  const limitMs = setMs ? Math.floor(maxInFlightMs(host.options, setMs)) : Infinity
  return limitMs < wanted.leaseMs ? `,"max_run_time_ms":${limitMs}` : ''
}

function replyWith(messages: string, end: string, onUnsent?: () => void): HttpReply {
  const body = `{"messages":[${messages}${end}`
  return new HttpReply({ contentType: JSON_TYPE, body, onUnsent })
}

/** A client that gives up closes its connection, which looks the same as a half-close. */
function isGone(socket: Socket): boolean {
  return socket.destroyed || socket.readableEnded
}

function waitFor(consumer: HttpConsumer, demand: Demand, socket: Socket): Promise<Batch> {
  return new Promise((resolve) => {
    const end = (): void => wait.end()
    const wait = consumer.receive(demand, (batch) => {
      socket.off('end', end).off('close', end)
      resolve(batch)
    })
    socket.on('end', end).on('close', end)
  })
}

function consumerRequestOf({ options, broker }: ReceiveHost, request: Arguments): ConsumerRequest {
  try {
    const topic = params.topic(request)
    const channel = params.channel(request)
    const leaseMs = params.lease(request) ?? options.msgTimeoutMs
    const from = params.from(request)?.(broker.clock.wallMs())
    const givenId = params.client_id(request)
    const host = request.remoteAddress
    const clientId = givenId || host
    const describe = (): HttpClientInfo => clientOf(request, clientId)
    return {
      topic,
      channel,
      leaseMs,
      host,
      clientId,
      workerId: workerIdOf(request),
      from,
      describe,
    }
  } catch (error) {
    if (!(error instanceof HttpError) || !Object.hasOwn(DETAILS, error.message)) throw error
    throw new HttpError(400, error.message as `INVALID_ARG_${string}`, {}, DETAILS[error.message])
  }
}

function clientOf(request: HttpRequest, clientId: string): HttpClientInfo {
  return {
    clientId,
    host: request.remoteAddress,
    address: request.peer,
    userAgent: (request.headers['user-agent'] ?? '').slice(0, MAX_USER_AGENT_LENGTH),
    isTls: request.raw.socket instanceof TLSSocket,
    identity: grantOf(request)?.identity,
  }
}
