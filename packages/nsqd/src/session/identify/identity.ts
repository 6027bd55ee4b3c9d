import {
  type LeaseHolder,
  maxInFlightMs,
  maxOwnRunMs,
  maxPostponeMs,
  maxRequeueMs,
} from '@tsq/broker'
import { DEFAULT_LEASE_GRACE_MS, isHolderId, ProtocolError } from '@tsq/protocol'

import { requiresAuth } from '../../auth/options.ts'
import type { NsqdOptions } from '../../options/options.ts'
import { NSQ_VERSION } from '../../version.ts'
import { IdentifyFields } from './identify-fields.ts'
import { stopsAtFirstError } from './libraries.ts'
import { grantUpgrades, type GrantedUpgrades, NO_UPGRADES } from './upgrades.ts'

/** How clients turn off heartbeats and buffering. */
const OFF = -1
const DEFAULT_HEARTBEAT_MS = 30_000
const MIN_HEARTBEAT_MS = 1_000
const DEFAULT_OUTPUT_BUFFER_BYTES = 16_384
/** The buffer size reported if the client turned buffering off. */
const UNBUFFERED_BYTES = 1
const MIN_OUTPUT_BUFFER_BYTES = 64
const MIN_MSG_TIMEOUT_MS = 1_000

/** IDENTIFY bodies and AUTH secrets are kept as long as their connection, so they are limited. */
const MAX_HANDSHAKE_BYTES = 64 * 1024

/** The largest body of IDENTIFY and AUTH. */
export function maxHandshakeBytes({ maxBodySize }: NsqdOptions): number {
  return Math.min(maxBodySize, MAX_HANDSHAKE_BYTES)
}

/** The values from a client's IDENTIFY, with nsqd's defaults for the rest. */
export interface Identity {
  readonly clientId: string
  readonly hostname: string
  readonly userAgent: string
  /** Whether it ignores the responses that follow an error. Always false on a node without replication. */
  readonly stopsAtFirstError: boolean
  /** 0 for no heartbeats. */
  readonly heartbeatIntervalMs: number
  /** Percentage of messages the client wants; 0 for all. */
  readonly sampleRate: number
  readonly msgTimeoutMs: number
  readonly outputBufferSize: number
  readonly outputBufferTimeoutMs: number
  readonly topologyRegion: string
  readonly topologyZone: string
  /** Whether it gets messages in the extended format, with their headers. */
  readonly takesHeaders: boolean
  /** Whether responses to its publishes may carry a partition tag. */
  readonly takesPartitionTags: boolean
  readonly takesFastHeartbeats: boolean
  /** Whether its MPUB may name the id of the first message. */
  readonly numbersBatches: boolean
  /** Whether it knows that its connection stays open after `E_ID_TAKEN`. */
  readonly knowsTakenIds: boolean
  /** Which of its publishes are refused for a topic that no queue has declared. */
  readonly declaredOnly: 'all' | 'jobs' | undefined
  /** The channel without which a topic refuses its publishes; empty for none. */
  readonly declaredChannel: string
  /** Whether it publishes to other nodes too, so that its jobs need a topic with partitions. */
  readonly hasSeveralNodes: boolean
  /** Whether a message with a key is refused by a topic that has no use for it. */
  readonly checksKeys: boolean
  /** Whether it publishes events, whose topics are synced or replicated by default. */
  readonly publishesEvents: boolean
  /** Set if it gets its messages as leases. */
  readonly holder: LeaseHolder | undefined
  /** Whether it is told its channel's `max_attempts` with its leases. */
  readonly takesMaxAttempts: boolean
  /** Whether it is told whether its channel keeps results, and which of its jobs are cancelled. */
  readonly takesReports: boolean
}

/** The identity of a client that has not sent IDENTIFY. */
export function defaultIdentity(remoteHost: string, options: NsqdOptions): Identity {
  return {
    clientId: remoteHost,
    hostname: remoteHost,
    userAgent: '',
    stopsAtFirstError: false,
    heartbeatIntervalMs: DEFAULT_HEARTBEAT_MS,
    sampleRate: 0,
    msgTimeoutMs: options.msgTimeoutMs,
    outputBufferSize: DEFAULT_OUTPUT_BUFFER_BYTES,
    outputBufferTimeoutMs: options.outputBufferTimeoutMs,
    topologyRegion: '',
    topologyZone: '',
    takesHeaders: false,
    takesPartitionTags: false,
    takesFastHeartbeats: false,
    numbersBatches: false,
    knowsTakenIds: false,
    declaredOnly: undefined,
    declaredChannel: '',
    hasSeveralNodes: false,
    checksKeys: false,
    publishesEvents: false,
    holder: undefined,
    takesMaxAttempts: false,
    takesReports: false,
  }
}

/**
 * Parses an IDENTIFY body. `response` is undefined, and the client gets `OK`, if it did not ask for feature negotiation.
 *
 * @param known the identity so far. Numbers that are 0 or absent in the body are taken from it.
 * @throws {ProtocolError} `E_BAD_BODY`, `E_IDENTIFY_FAILED`
 */
export function negotiate(
  body: Buffer,
  known: Identity,
  options: NsqdOptions,
  offersTls: boolean,
): { identity: Identity; response: object | undefined; upgrades: GrantedUpgrades } {
  const fields = new IdentifyFields(body)
  const heartbeatIntervalMs = readSetting(fields, 'heartbeat_interval', {
    current: known.heartbeatIntervalMs,
    min: MIN_HEARTBEAT_MS,
    max: options.maxHeartbeatIntervalMs,
    off: 0,
  })
  const bufferTimeout = readSetting(fields, 'output_buffer_timeout', {
    current: known.outputBufferTimeoutMs,
    min: options.minOutputBufferTimeoutMs,
    max: options.maxOutputBufferTimeoutMs,
    off: 0,
  })
  const bufferSize = readSetting(fields, 'output_buffer_size', {
    current: known.outputBufferSize,
    min: MIN_OUTPUT_BUFFER_BYTES,
    max: options.maxOutputBufferSize,
    off: UNBUFFERED_BYTES,
  })
  const sampleRate = fields.integer('sample_rate')
  if (sampleRate < 0 || sampleRate > 99) invalid(fields, 'sample_rate')
  const msgTimeoutMs = readSetting(fields, 'msg_timeout', {
    current: known.msgTimeoutMs,
    min: MIN_MSG_TIMEOUT_MS,
    max: maxInFlightMs(options),
  })
  const isNegotiating = fields.boolean('feature_negotiation')
  const identity: Identity = {
    clientId: fields.text('client_id'),
    hostname: fields.text('hostname'),
    userAgent: fields.text('user_agent'),
    stopsAtFirstError: options.replicateTo !== '' && stopsAtFirstError(fields.text('user_agent')),
    heartbeatIntervalMs,
    sampleRate,
    msgTimeoutMs,
    outputBufferSize: bufferSize,
    outputBufferTimeoutMs: fields.integer('output_buffer_size') === OFF ? 0 : bufferTimeout,
    topologyRegion: fields.text('topology_region'),
    topologyZone: fields.text('topology_zone'),
    // Without a negotiation response, the client could not know which format it gets.
    takesHeaders: isNegotiating && fields.boolean('extend_support'),
    takesPartitionTags: isNegotiating && fields.boolean('partition_tags'),
    takesFastHeartbeats:
      isNegotiating && options.replicateTo !== '' && fields.boolean('fast_heartbeats'),
    numbersBatches: isNegotiating && fields.boolean('numbered_batches'),
    knowsTakenIds: fields.boolean('taken_ids'),
    declaredOnly: isNegotiating ? fields.oneOf('declared_only', 'all', 'jobs') : undefined,
    declaredChannel: isNegotiating ? fields.text('declared_channel') : '',
    hasSeveralNodes: isNegotiating && fields.boolean('several_nodes'),
    checksKeys: isNegotiating && fields.boolean('check_keys'),
    // Only the outbox asks for `jobs`.
    publishesEvents:
      isNegotiating &&
      (fields.boolean('durable') || fields.oneOf('declared_only', 'jobs') !== undefined),
    holder: isNegotiating ? holderIn(fields, options) : undefined,
    takesMaxAttempts: fields.boolean('lease_max_attempts'),
    takesReports: fields.boolean('lease_reports'),
  }
  const wanted = {
    tls: fields.boolean('tls_v1'),
    snappy: fields.boolean('snappy'),
    deflate: fields.boolean('deflate'),
    deflateLevel: fields.integer('deflate_level'),
  }
  if (!isNegotiating) {
    return { identity, response: undefined, upgrades: NO_UPGRADES }
  }
  const upgrades = grantUpgrades(wanted, options, offersTls)
  const response = {
    ...responseOf(identity, upgrades, options),
    ...(fields.boolean('requeue_flags') ? { requeue_flags: true } : {}),
    ...(fields.boolean('dead_letters') ? { dead_letters: true } : {}),
    ...(fields.boolean('limits')
      ? { limits: limitsOf(options, identity.holder !== undefined) }
      : {}),
    ...(identity.takesPartitionTags ? { partition_tags: true } : {}),
    ...(identity.takesFastHeartbeats ? { fast_heartbeats: true } : {}),
    ...(identity.numbersBatches ? { numbered_batches: true } : {}),
    ...(identity.declaredOnly ? { declared_only: identity.declaredOnly } : {}),
    ...(identity.holder && { max_own_run_time: Math.floor(maxOwnRunMs(options)) }),
    ...(identity.holder && { leases: true, lease_grace: identity.holder.graceMs }),
    ...(identity.holder && sharesLeases(options) ? { shares_leases: true } : {}),
  }
  return { identity, response, upgrades }
}

/** Whether a lease from this nsqd may be valid on another, which can take over its logs. */
export function sharesLeases({ replicateTo }: NsqdOptions): boolean {
  return replicateTo !== ''
}

function holderIn(fields: IdentifyFields, options: NsqdOptions): LeaseHolder | undefined {
  const id = fields.text('lease_holder')
  if (id === '') return undefined
  if (!isHolderId(id)) {
    throw new ProtocolError('E_BAD_BODY', 'IDENTIFY lease holder is not 16 lower-case hex digits')
  }
  const connection = fields.integer('lease_connection')
  if (connection < 1) invalid(fields, 'lease_connection')
  const graceMs = readSetting(fields, 'lease_grace', {
    current: DEFAULT_LEASE_GRACE_MS,
    min: MIN_MSG_TIMEOUT_MS,
    max: Math.max(maxInFlightMs(options), DEFAULT_LEASE_GRACE_MS),
  })
  return { id, connection, graceMs, separatesSuspects: fields.boolean('lease_suspects') }
}

/** What a client cannot learn otherwise: a longer REQ delay is shortened silently, and a larger publish ends the connection. */
function limitsOf(options: NsqdOptions, hasLeases: boolean): object {
  return {
    max_req_timeout: Math.floor(hasLeases ? maxPostponeMs(options) : maxRequeueMs(options)),
    max_msg_size: options.maxMsgSize,
    max_body_size: options.maxBodySize,
  }
}

/** Keys in NSQ's order. `extend_support` comes from Youzan's fork, and is sent only to clients that requested it. */
function responseOf(identity: Identity, upgrades: GrantedUpgrades, options: NsqdOptions): object {
  return {
    max_rdy_count: options.maxRdyCount,
    version: NSQ_VERSION,
    max_msg_timeout: Math.floor(maxInFlightMs(options)),
    msg_timeout: Math.floor(identity.msgTimeoutMs),
    tls_v1: upgrades.tls,
    deflate: upgrades.compression?.name === 'deflate',
    deflate_level: upgrades.deflateLevel,
    max_deflate_level: options.maxDeflateLevel,
    snappy: upgrades.compression?.name === 'snappy',
    sample_rate: identity.sampleRate,
    auth_required: requiresAuth(options),
    output_buffer_size: identity.outputBufferSize,
    output_buffer_timeout: Math.floor(identity.outputBufferTimeoutMs),
    topology_region: options.topologyRegion,
    topology_zone: options.topologyZone,
    ...(identity.takesHeaders ? { extend_support: true } : {}),
  }
}

/** Reads a numeric setting. 0 keeps the `current` value, and -1 selects `off` if the setting has one. */
function readSetting(
  fields: IdentifyFields,
  name: string,
  { current, min, max, off }: { current: number; min: number; max: number; off?: number },
): number {
  const value = fields.integer(name)
  if (value === OFF && off !== undefined) return off
  if (value === 0) return current
  if (value < min || value > max) invalid(fields, name)
  return value
}

function invalid(fields: IdentifyFields, name: string): never {
  const text = `IDENTIFY ${name.replaceAll('_', ' ')} (${fields.digits(name)}) is invalid`
  throw new ProtocolError('E_BAD_BODY', text)
}
