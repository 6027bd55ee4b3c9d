// Runs a job call on a node that lacks the feature `calls`, as during a rolling upgrade, through that
// node's routes for messages. Such a node knows no tokens, except that of a replacement.

import { isFilteredDetail } from '@tsq/daemon/error-codes'
import type { ResponseBody } from '@tsq/admin/responses'
import { heldThroughout, type Holdings, type NoAnswer } from '@tsq/cluster'
import { hostPort } from '@tsq/daemon'
import { type FindCall, isScheduleCall, type JobAnswer, type ReplaceCall } from '@tsq/protocol'

import { CallError } from '../../jobs/call-error.ts'
import type { AskByRoutes } from '../../jobs/cluster/nodes.ts'
import { CHANGE_MS, READ_MS } from '../../jobs/cluster/peer-calls.ts'
import type { JobHost } from '../../jobs/host.ts'
import { replyToError } from '../../jobs/local.ts'
import type { ByIdCall, NodeAnswer, NodeCall, PagesCall } from '../../jobs/node-call.ts'
import { cancelled, hasCancelled, notCancelled } from '../../jobs/operations/cancel.ts'
import { countsAnswer } from '../../jobs/operations/counts.ts'
import { channelFull } from '../../jobs/operations/dead.ts'
import type { Headers } from '../../jobs/operations/ended.ts'
import { settle } from '../../jobs/operations/find.ts'
import { absent, answerOf, done } from '../../jobs/operations/job-view.ts'
import { type LogMessages, MESSAGE_STATES, pagesAnswer } from '../../jobs/operations/pages.ts'
import { promoted } from '../../jobs/operations/promote.ts'
import { replacedAnswer } from '../../jobs/operations/replace.ts'
import { parseKeepingHeaders, type WithRawHeaders } from './raw-headers.ts'

type Params = Readonly<Record<string, string | number | boolean | undefined>>

class Unanswered extends Error {
  readonly outcome: NoAnswer

  constructor(outcome: NoAnswer) {
    super(outcome.reason)
    this.outcome = outcome
  }
}

export function askByRoutes(host: JobHost): AskByRoutes {
  return async (nodeId, call) => {
    const peer = new RoutePeer(host, nodeId, call)
    try {
      return { reply: await peer.run(), holdings: peer.holdings }
    } catch (error) {
      if (error instanceof Unanswered) return error.outcome
      return { reply: replyToError(host, call, error), holdings: peer.holdings }
    }
  }
}

/** One call's requests to one node. */
class RoutePeer {
  /** What the node has served during all of them. */
  holdings: Holdings | undefined
  readonly #host: JobHost
  readonly #nodeId: string
  readonly #call: NodeCall
  #isFiltered = false

  constructor(host: JobHost, nodeId: string, call: NodeCall) {
    this.#host = host
    this.#nodeId = nodeId
    this.#call = call
  }

  async run(): Promise<NodeAnswer> {
    const call = this.#call
    const { topic, channel } = call
    if (isScheduleCall(call))
      throw new CallError(409, 'SCHEDULES_UNAVAILABLE', 'finish the upgrade')
    if (call.op === 'pages') return this.#pages(call)
    if (call.op === 'add' || (call.op === 'replace' && call.children !== undefined))
      throw new CallError(409, 'CHILDREN_NOT_SUPPORTED', 'upgrade every nsqd first')
    if (call.op === 'replace') return this.#replace(call)
    if (call.op === 'counts')
      return countsAnswer((await this.#ask('GET /channel/counts', { topic, channel }))!)
    if (call.op === 'find') return this.#find(call)
    if (call.op === 'children') {
      const found = await this.#find(call)
      if (found.job === undefined) return found
      throw new CallError(503, 'INCOMPLETE', "the job's nsqd is too old to show its children")
    }
    if (call.op !== 'locate') return settle(this.#host, () => this.#change(call))
    const found = await this.#find(call)
    // Only an answer about the topic has its holdings.
    const { holdings } = this
    const info = (await this.#ask<ResponseBody<'Info'>>('GET /info', {}))!
    this.holdings = holdings
    const address = hostPort(info.broadcast_address, info.tcp_port)
    return { ...found, publishes: { address, isDraining: info.draining === true } }
  }

  async #find(call: Omit<FindCall, 'op'>): Promise<JobAnswer> {
    const { topic, channel, id, message_id: messageId, max_bytes: maxBytes = 1 } = call
    const params = { topic, channel, publish_id: id, id: messageId, max_bytes: maxBytes }
    const body = await this.#ask<WithRawHeaders<ResponseBody<'MessageStatus'>>>(
      'GET /message',
      params,
    )
    if (body === undefined) return absent(undefined, this.#isFiltered)
    const { headers, body_base64: base64 } = body
    const endHeaders = JSON.parse(headers ?? '{}') as Headers
    const status = {
      isStored: body.stored,
      channels: body.channels.map((view) => ({
        channel: view.channel,
        view: { ...view, endHeaders },
      })),
      message: {
        id: body.id ?? messageId,
        body: base64 === undefined ? undefined : Buffer.from(base64, 'base64'),
        bodyBytes: body.body_bytes,
        headers,
      },
      publishedMs: body.published,
    }
    return answerOf(status, call) ?? absent()
  }

  /** Resolves to undefined if the job has just entered the state to which the change applies. */
  async #change(call: Exclude<ByIdCall, FindCall>): Promise<JobAnswer | undefined> {
    const { topic, channel, id: publishId, message_id: messageId } = call
    const target = { topic, publish_id: publishId, id: messageId }
    if (call.op === 'cancel') {
      const params = { ...target, dry_run: call.dry_run }
      const lists = await this.#ask<ResponseBody<'Cancelled'>>('POST /message/cancel', params)
      const result = lists && { ...lists, messageId }
      if (result !== undefined && hasCancelled(result, channel)) return cancelled(result, undefined)
      return notCancelled(await this.#find(call), result)
    }
    if (call.op === 'promote') {
      const params = { ...target, channel }
      const result = await this.#ask<ResponseBody<'Promoted'>>('POST /message/promote', params)
      if (result?.promoted.length) return promoted({ messageId, channels: result.promoted })
      const found = await this.#find(call)
      return found.job?.state === 'delayed' ? undefined : found
    }
    if (call.op === 'drop') {
      const params = { ...target, channel, request_id: call.token }
      const result = await this.#ask<ResponseBody<'Dropped'>>('POST /dead/drop', params)
      if (result!.dropped > 0) return done('dropped')
    }
    const found = await this.#find(call)
    const { state, finished, message_id: id } = found.job ?? {}
    if (call.dry_run === true) return found
    if (call.op === 'rerun') {
      if (finished === undefined) return found
      const result = await this.#ask<ResponseBody<'Rerun'>>('POST /message/rerun', {
        topic,
        channel,
        id,
      })
      return result?.result === 'added' ? done('added') : undefined
    }
    if (state !== 'dead') return found
    if (call.op === 'drop') return undefined
    const result = await this.#ask<ResponseBody<'Returned'>>('POST /dead/return', {
      topic,
      channel,
      id,
    })
    if (result!.returned > 0) return done('retried')
    if (result!.full === true) throw channelFull(topic, call.channel)
    return undefined
  }

  async #replace(call: ReplaceCall): Promise<JobAnswer> {
    const { topic, channel, id, token, key, if_id, after_run, body, body_base64 } = call
    const timing = { defer: call.delay_ms, ttl: call.ttl_ms, after_run }
    const params = { topic, existing: channel, publish_id: id, token, key, if_id, ...timing }
    const content = JSON.stringify({ body, body_base64 }).slice(0, -1)
    const json = `${content},"headers":${call.headers_json ?? '{}'}}`
    return replacedAnswer((await this.#ask('POST /message/replace', params, json))!)
  }

  async #pages(call: PagesCall): Promise<NodeAnswer> {
    const { topic, channel, where, name, limit, max_bytes } = call
    const state = MESSAGE_STATES[call.state ?? 'pending']
    const after = call.after.join() || undefined
    const params = { topic, channel, state, where, job_name: name, limit, max_bytes, after }
    const { logs, records } = (await this.#ask<{ logs: LogMessages[]; records?: object }>(
      'GET /channel/messages',
      params,
    ))!
    return pagesAnswer(logs, records !== undefined, call)
  }

  /**
   * Resolves to undefined for `MESSAGE_NOT_FOUND`.
   *
   * @throws {CallError} or {@link Unanswered}.
   */
  async #ask<T>(route: string, params: Params, body = ''): Promise<T | undefined> {
    const [method, path] = route.split(' ') as [string, string]
    const query = new URLSearchParams()
    for (const [name, value] of Object.entries(params))
      if (value !== undefined) query.set(name, String(value))
    const answer = await this.#host.replication!.coordinator!.routes.send(
      this.#nodeId,
      { method, url: `${path}?${query.toString()}`, body },
      method === 'GET' ? READ_MS : CHANGE_MS,
    )
    if ('reason' in answer) throw new Unanswered(answer)
    const { status, text, holdings } = answer
    this.holdings = heldThroughout(this.holdings ?? holdings, holdings)
    if (status === 200) return parseKeepingHeaders(text) as T
    const { message, detail } = JSON.parse(text) as { message: string; detail?: string }
    if (message === 'INVALID_ARG_PUBLISH_ID') throw new CallError(409, 'IDS_NOT_TRACKED', detail)
    const [code, ...words] = message.split(' ')
    if (code !== 'MESSAGE_NOT_FOUND') throw new CallError(status, code!, words.join(' ') || detail)
    this.#isFiltered = isFilteredDetail(detail)
    return undefined
  }
}
